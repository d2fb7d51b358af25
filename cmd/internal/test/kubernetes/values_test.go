//go:build kubernetes

package kubernetes

import (
	"strings"
	"testing"
)

func TestWrongValues(t *testing.T) {
	needCluster(t)
	for value, want := range map[string]string{
		"replicas=2":              "1, 3, 5",
		"replicaCount=3":          "replicaCount",
		"persistence.size=1GB":    "Gi",
		"image.pullPolicy=never":  "Never",
		"externalURL=example.com": "write it like https://",
		"ingress.enabled=true":    "set externalURL",
		`files.tocsin\.yml=x`:     "extensions for tocsin.yml",

		"config=alertmanager.yml":           "--set-file config=alertmanager.yml",
		"extensions=./tocsin.yml":           "--set-file extensions=./tocsin.yml",
		"serviceMonitor.tokenSecret.name=a": "key",
		"joinTokenSecret.name=a":            "key",

		"config=":                              "or set existingSecret",
		"existingSecret=a,extensions=a: b":     "move them into that Secret",
		"teams.db=a: b":                        "--set teams=null",
		"image.digest=abc":                     "sha256",
		"service.type=nodeport":                "NodePort",
		`podLabels.app\.kubernetes\.io/name=a`: "choose another label",
	} {
		if _, err := run(t.Context(), "", "helm", "template", chart, "--set", value); err == nil {
			t.Errorf("%s was accepted", value)
		} else if _, message, _ := strings.Cut(err.Error(), "\n"); !strings.Contains(message, want) {
			t.Errorf("%s: the error %q does not contain %q", value, message, want)
		}
	}
}

// TestOptionalValues has the API server validate the objects that the other tests do not create.
// That excludes the ServiceMonitor, whose definition comes with prometheus-operator.
func TestOptionalValues(t *testing.T) {
	needCluster(t)
	digest := "sha256:" + strings.Repeat("0", 64)
	values := `
replicas: 5
image: {pullSecrets: [registry], digest: "` + digest + `"}
files: {slack.tmpl: text}
secrets: [pagerduty]
joinTokenSecret: {name: join, key: reusable}
externalURL: https://example.com:8443/alerts/
extraArgs: [--log.level=debug]
persistence: {storageClass: fast}
podAnnotations: {team: sre}
priorityClassName: high
nodeSelector: {pool: monitoring}
tolerations: [{operator: Exists}]
affinity: {podAntiAffinity: {}}
extraEnv: [{name: NO_PROXY, value: .svc}]
extraVolumes: [{name: db, secret: {secretName: db-keys}}]
extraVolumeMounts: [{name: db, mountPath: /etc/alertmanager/teams/db}]
extraContainers: [{name: proxy, image: localhost/proxy}]
podLabels: {tier: "1"}
serviceAccount: {create: true, name: pager, annotations: {role: sns}}
automountServiceAccountToken: true
service: {type: LoadBalancer, annotations: {scheme: internal}, loadBalancerSourceRanges: [10.0.0.0/8], extraPorts: [{name: proxy, port: 4180}]}
topologySpreadConstraints: [{maxSkew: 1, topologyKey: zone, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {tier: "1"}}}]
networkPolicy: {enabled: true, webFrom: [{podSelector: {}}]}
ingress: {enabled: true, className: nginx, tlsSecret: tls, annotations: {team: sre}}
`
	objects, err := run(t.Context(), values, "helm", "template", chart, "--values=-")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := run(t.Context(), objects, "kubectl", "create", "--dry-run=server", "--filename=-"); err != nil {
		t.Error(err)
	}
	for _, want := range []string{
		`"/alerts/-/ready"`, `host: "example.com"`, "tocsin-4.",
		"--cluster.join-token-file=/etc/alertmanager/join/token", "mountPath: /etc/alertmanager/join,",
		`{secretName: "join", items: [{key: "reusable", path: token}]}`,
		`"localhost/tocsin@` + digest, `"NO_PROXY"`, `"localhost/proxy"`, `"tier": "1"`, `"maxSkew":1`,
		`serviceAccountName: "pager"`, `{"role":"sns"}`, "automountServiceAccountToken: true",
		`type: "LoadBalancer"`, `{"scheme":"internal"}`, `["10.0.0.0/8"]`, `{"name":"proxy","port":4180}`, "{port: 4180, protocol: TCP}",
		"mountPath: /tmp}",
	} {
		if !strings.Contains(objects, want) {
			t.Errorf("the objects do not contain %s", want)
		}
	}
}

// TestExistingSecret also checks that a user's own /tmp replaces the chart's.
func TestExistingSecret(t *testing.T) {
	needCluster(t)
	const values = `
existingSecret: own
extraVolumes: [{name: tmp, emptyDir: {medium: Memory}}]
extraVolumeMounts: [{name: tmp, mountPath: /tmp}]
`
	objects, err := run(t.Context(), values, "helm", "template", chart, "--values=-")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := run(t.Context(), objects, "kubectl", "create", "--dry-run=server", "--filename=-"); err != nil {
		t.Error(err)
	}
	for text, want := range map[string]int{"alertmanager.yml:": 0, `{secretName: "own"}`: 1, `"/tmp"`: 1, "mountPath: /tmp": 0} {
		if got := strings.Count(objects, text); got != want {
			t.Errorf("the objects contain %s %d times, want %d", text, got, want)
		}
	}
}

// TestReusedValues renders the chart as `helm upgrade --reuse-values` does for a release of an earlier chart.
func TestReusedValues(t *testing.T) {
	needCluster(t)
	const lacking = "service=null,serviceAccount=null,automountServiceAccountToken=null,existingSecret=null,teams=null,podLabels=null,image.digest=null"
	objects, err := run(t.Context(), "", "helm", "template", chart, "--set", lacking)
	if want := "automountServiceAccountToken: false"; err != nil || !strings.Contains(objects, want) {
		t.Errorf("got error %v, want objects that contain %s:\n%s", err, want, objects)
	}
}

func TestServiceMonitorToken(t *testing.T) {
	needCluster(t)
	const want = `authorization: {credentials: {"key":"metrics","name":"tokens"}}`
	objects, err := run(t.Context(), "serviceMonitor: {enabled: true, tokenSecret: {name: tokens, key: metrics}}", "helm", "template", chart, "--values=-")
	if err != nil || !strings.Contains(objects, want) {
		t.Errorf("got error %v, want objects that contain %s:\n%s", err, want, objects)
	}
}
