package app_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"html"
	"log/slog"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	amconfig "github.com/prometheus/alertmanager/config"
	"github.com/prometheus/client_golang/prometheus"
	"gopkg.in/yaml.v3"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
)

const echoServer = "http://10.0.0.101:80"

// plantedField is a field that holds a string. In its path, "0" is a list's element.
type plantedField struct {
	path []string
	// isFreeForm is set for a header, a payload or the like, which may be nothing but a secret. Any other
	// field gets its secret inside a URL.
	isFreeForm bool
}

// stringFields returns the string fields below t. It omits routing and labels, which the API has to show, and
// the names of files and directories.
func stringFields(t reflect.Type, f plantedField) (all []plantedField) {
	below := func(key string, isFreeForm bool) plantedField {
		return plantedField{append(slices.Clone(f.path), key), f.isFreeForm || isFreeForm}
	}
	switch kind := t.Kind(); {
	case kind == reflect.Pointer:
		return stringFields(t.Elem(), f)
	case kind == reflect.String, kind == reflect.Interface, strings.HasSuffix(t.Name(), "URL"):
		f.isFreeForm = f.isFreeForm || kind == reflect.Interface || t.Name() == "Secret"
		return []plantedField{f}
	case kind == reflect.Slice:
		return stringFields(t.Elem(), below("0", false))
	case kind == reflect.Map:
		return stringFields(t.Elem(), below("x", f.path[len(f.path)-1] != "receivers"))
	case kind != reflect.Struct:
		return nil
	}
	for field := range t.Fields() {
		key, options, _ := strings.Cut(field.Tag.Get("yaml"), ",")
		switch {
		case !field.IsExported(), key == "-", publicKey.MatchString(key):
		case options == "inline":
			all = append(all, stringFields(field.Type, f)...)
		default:
			all = append(all, stringFields(field.Type, below(cmp.Or(key, strings.ToLower(field.Name)), false))...)
		}
	}
	return all
}

var publicKey = regexp.MustCompile(`^(route|inhibit_rules|(mute_)?time_intervals|templates|matchers|always|home|labels|files|.*_file|.*_dir|.*_ref)$`)

// plant returns tree with a secret in the field. The secret's name tells the field.
func (f plantedField) plant(tree any, depth int) any {
	if depth == len(f.path) {
		secret := "PLANTED_" + strings.Join(f.path[max(0, len(f.path)-3):], "_")
		if f.isFreeForm {
			return secret
		}
		return echoServer + "/" + secret + "?q=" + secret
	}
	if f.path[depth] == "0" {
		list, _ := tree.([]any)
		return []any{f.plant(append(list, nil)[0], depth+1)}
	}
	mapping, ok := tree.(map[string]any)
	if !ok {
		mapping = map[string]any{}
	}
	mapping[f.path[depth]] = f.plant(mapping[f.path[depth]], depth+1)
	return mapping
}

// requiredSettings makes each integration valid, and keeps its requests on the test's network.
var requiredSettings = map[string]string{
	"discord": "webhook_url: URL", "mattermost": "webhook_url: URL", "msteams": "webhook_url: URL", "msteamsv2": "webhook_url: URL",
	"email":      "to: a@example.org, from: b@example.org, smarthost: '10.0.0.101:25'",
	"incidentio": "url: URL, alert_source_token: t",
	"jira":       "api_url: URL, project: p, issue_type: i",
	"opsgenie":   "api_url: URL, api_key: k",
	"pagerduty":  "url: URL, routing_key: k",
	"pushover":   "user_key: u, token: t",
	"rocketchat": "api_url: URL, token: t, token_id: i",
	"slack":      "api_url: URL, actions: [{type: button, text: t, url: URL}], fields: [{title: t, value: v}]",
	"sns":        "api_url: URL, topic_arn: t, sigv4: {region: r, access_key: a, secret_key: s}",
	"telegram":   "api_url: URL, bot_token: t, chat_id: 1",
	"victorops":  "api_url: URL, api_key: k, routing_key: r",
	"webex":      "api_url: URL, room_id: r, http_config: {authorization: {credentials: c}}",
	"webhook":    "url: URL",
	"wechat":     "api_url: URL, api_secret: s, corp_id: c",
}

func toJSON(t *testing.T, v any) []byte {
	t.Helper()
	text, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// plantedReceiver returns a receiver with one integration that has a secret in f. It returns nil if f is no
// field of an integration, or if a node should not or cannot run it.
func plantedReceiver(t *testing.T, f plantedField) map[string]any {
	if f.path[0] != "receivers" || len(f.path) < 5 {
		return nil
	}
	kind := strings.TrimSuffix(f.path[2], "_configs")
	settings := requiredSettings[kind]
	switch {
	case settings == "":
		t.Fatalf("requiredSettings lacks %s", kind)
	case f.path[4] == "sigv4": // the AWS client would look for other credentials
		return nil
	case f.path[4] == "http_config" && kind != "webhook": // it is the same everywhere
		return nil
	case slices.Contains(f.path, "oauth2"):
		settings += ", http_config: {oauth2: {client_id: i, client_secret: s, token_url: URL}}"
	}
	var file any
	text := fmt.Sprintf("{route: {receiver: r}, receivers: [{name: r, %s: [{%s}]}]}", f.path[2], strings.ReplaceAll(settings, "URL", "'"+echoServer+"/'"))
	if err := yaml.Unmarshal([]byte(text), &file); err != nil {
		t.Fatal(err)
	}
	planted := f.plant(file, 0).(map[string]any)
	if len(config.CheckVersion("f", &model.ConfigVersion{YAML: toJSON(t, planted)}, config.Options{})) > 0 {
		return nil
	}
	return planted["receivers"].([]any)[0].(map[string]any)
}

// leak matches a planted secret, or an integration's identity, which is a hash of its URL.
var leak = regexp.MustCompile(`(?i)PLANTED_\w*|\b(webhook|slack|discord|pagerduty|email|forward)(/|%2F)[0-9a-f]{10}`)

func wantNoLeak(t *testing.T, source, text string) {
	t.Helper()
	if at := leak.FindStringIndex(text); at != nil {
		t.Errorf("%s shows %q", source, text[max(0, at[0]-100):at[1]])
	}
}

// This covers the fields that a node would refuse, too.
func TestNoFieldOfAFileShowsItsSecret(t *testing.T) {
	for name, typ := range map[string]reflect.Type{config.MainFile: reflect.TypeFor[amconfig.Config](), config.ExtensionsFile: reflect.TypeFor[config.Extensions]()} {
		var file any
		for _, f := range stringFields(typ, plantedField{}) {
			if f.path[len(f.path)-1] != "name" { // names are public
				file = f.plant(file, 0)
			}
		}
		v := &model.ConfigVersion{YAML: toJSON(t, file)}
		if name == config.ExtensionsFile {
			v.YAML, v.Tocsin = []byte(testConfig), v.YAML
		}
		files, err := config.MaskedFiles(v)
		if err != nil || !strings.Contains(files[name], "proxy_url") {
			t.Errorf("MaskedFiles(%s) = %.200q, %v; want the file", name, files[name], err)
		}
		wantNoLeak(t, name, files[name])
	}
}

// wantNoLeakInPreviews reads the messages of all groups, which are parallel, in each way that an operator has.
func wantNoLeakInPreviews(t *testing.T, n *testNode, token string, groups int) {
	t.Helper()
	read := func(method, path, body string) string {
		t.Helper()
		w := n.doRemote(method, path, body, "Authorization", "Bearer "+token)
		if w.Code != http.StatusOK {
			t.Fatalf("%s %s = %d %s, want 200", method, path, w.Code, w.Body)
		}
		wantNoLeak(t, path, w.Body.String())
		return w.Body.String()
	}
	page := read(http.MethodGet, "/"+regexp.MustCompile(`group\?id=\w+`).FindString(read(http.MethodGet, "/", "")), "")
	ids := regexp.MustCompile(`(?:messages\?id|twin)=(\w+)`).FindAllStringSubmatch(page, -1)
	if len(ids) != groups {
		t.Errorf("the group links to the messages of %d groups, want %d", len(ids), groups)
	}
	for _, id := range ids {
		text := read(http.MethodGet, "/messages?id="+id[1], "")
		receiver := regexp.MustCompile(`<h3>[^<]+ of (\w+)`).FindStringSubmatch(text)
		if receiver == nil {
			t.Fatalf("group %s has no message: %s", id[1], text)
		}
		read(http.MethodPost, adminPath+"/receivers/"+receiver[1]+"/test", `{"dry_run":true}`)
	}
	if text := read(http.MethodGet, adminPath+"/messages", ""); !strings.Contains(text, "POST "+echoServer) {
		t.Errorf("the messages lack requests, so the test proves nothing: %.300s", text)
	}
}

// Every integration fails, at a server that repeats the request.
func TestAnonymousViewerReadsNoSecret(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestClusterWith(t, 1, func(n *testNode) {
			registry := prometheus.NewRegistry()
			n.opts.Registerer, n.opts.Gatherer, n.opts.Logger = registry, registry, slog.New(slog.DiscardHandler)
		})
		listener, err := tc.net.Host("10.0.0.101").Listen(80)
		if err != nil {
			t.Fatal(err)
		}
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			request, _ := httputil.DumpRequest(r, true)
			w.Header().Set("Connection", "close")
			http.Error(w, "echo "+strings.Join(regexp.MustCompile(`PLANTED\w*`).FindAllString(string(request), 3), " "), http.StatusBadRequest)
		})}
		go server.Serve(listener)
		defer server.Close()

		var receivers, routes []any
		for _, f := range stringFields(reflect.TypeFor[amconfig.Config](), plantedField{}) {
			if r := plantedReceiver(t, f); r != nil {
				r["name"] = fmt.Sprint("r", len(receivers))
				receivers, routes = append(receivers, r), append(routes, map[string]any{"receiver": r["name"], "continue": true})
			}
		}
		if len(receivers) < 150 {
			t.Fatalf("%d fields have a secret, want at least 150", len(receivers))
		}
		receivers, routes = append(receivers, map[string]any{"name": "far"}), append(routes, map[string]any{"receiver": "far"})
		n := tc.nodes[0]
		proposal := toJSON(t, map[string]string{
			"yaml":   string(toJSON(t, map[string]any{"route": map[string]any{"receiver": "r0", "group_wait": "1s", "routes": routes}, "receivers": receivers})),
			"tocsin": "access: {anonymous: viewer}\nreceivers: {far: {forward: {to: ['" + echoServer + "/PLANTED_forward']}}}",
		})
		if w := n.do(http.MethodPost, "/api/tocsin/v1/config", string(proposal)); w.Code != http.StatusOK {
			t.Fatalf("POST config = %d %s, want 200", w.Code, w.Body)
		}
		tc.post(`{"alertname":"x"}`, time.Now().Add(time.Hour))
		time.Sleep(20 * time.Second)
		n.do(http.MethodPost, "/api/tocsin/v1/receivers/r1/test", "")
		time.Sleep(20 * time.Second)

		policies, err := os.ReadFile("../../../httpapi/testdata/route_policies.txt")
		if err != nil {
			t.Fatal(err)
		}
		const api = "/api/tocsin/v1/"
		paths := []string{
			api + "why?filter=alertname%3Dx", api + "config/routes/test?label=alertname%3Dx", api + "config/diff?from=1&to=2", api + "deliveries?limit=1000",
			api + "ledger?limit=1000", api + "deliveries?integration=" + url.QueryEscape("webhook[0]"), "/routing?q=alertname%3Dx",
		}
		for _, r := range regexp.MustCompile(`(?m)^GET +(\S+)`).FindAllStringSubmatch(string(policies), -1) {
			paths = append(paths, strings.ReplaceAll(r[1], ":rev", "2"))
		}
		pages := map[string]string{}
		for _, path := range paths {
			if !strings.HasPrefix(path, "/debug/") {
				pages[path] = n.doRemote(http.MethodGet, path, "").Body.String()
			}
		}
		for _, from := range []string{"/", "/config", "/history", "/notifications"} {
			for _, link := range regexp.MustCompile(`href="((?:group|config|history)\?[^"#]+)`).FindAllStringSubmatch(pages[from], 5) {
				path := "/" + html.UnescapeString(link[1])
				pages[path] = n.doRemote(http.MethodGet, path, "").Body.String()
			}
		}
		// These are for operators, who get buttons and more details, but no secrets either.
		for _, path := range []string{api + "audit", "/notifications"} {
			pages["root's "+path] = n.do(http.MethodGet, path, "").Body.String()
		}
		wantNoLeakInPreviews(t, n, tc.issueToken(n, "ann", "operator", 0), len(receivers))
		pages["the plan"] = fmt.Sprint(n.plannedMessages(t, "", decodeAs[apitypes.ConfigProposal](t, string(proposal))))
		for path, text := range pages {
			wantNoLeak(t, path, text)
		}
		for path, want := range map[string]string{
			"/api/v2/status": "title_link", api + "config": "payload", api + "deliveries?limit=1000": "echo <secret>", api + "status": "Discord of ",
			paths[0]: `"discord[0]"`, paths[1]: `"webhook[0]"`, paths[2]: "payload", paths[5]: `"webhook[0]"`, "root's " + api + "audit": "discord[0] failed",
			"the plan": "POST " + echoServer,
		} {
			if !strings.Contains(pages[path], want) {
				t.Errorf("%s lacks %q, so the test proves nothing: %.300s", path, want, pages[path])
			}
		}
		const id = `"id":`
		if strings.Contains(pages[api+"deliveries"], id) || !strings.Contains(n.do(http.MethodGet, api+"deliveries", "").Body.String(), id) {
			t.Error("want the delivery IDs only for an operator, because they depend on the identities")
		}
	})
}
