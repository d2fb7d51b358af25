//go:build system

package e2e_test

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// guideNode is a machine set up according to a published guide to Alertmanager clusters, with only
// the binary replaced.
type guideNode struct {
	process *testkit.Process
	client  *testkit.Client
	mail    *exim
}

// TestGuide uses the guide's configuration, command lines, addresses, firewall and load balancer,
// and runs its checks. It then kills the node that bootstrapped the cluster, and expects the next
// notification anyway.
func TestGuide(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "the mail settings that the guide uses")
	l := testkit.NewLAN(t, "g", "203.0.113")
	var nodes []*guideNode
	for i := 1; i <= 3; i++ {
		nodes = append(nodes, startGuideNode(t, l, i))
		awaitGuidePeers(t, nodes, i)
	}
	lb := startHAProxy(t, l.AddHost("lb", 20), guideFile(t, "haproxy.cfg"), "http://"+l.Addr(20)+":9093")
	if r := lb.Do(http.MethodHead, "/-/healthy", "", nil); r.Code != http.StatusOK {
		t.Errorf("HEAD /-/healthy through the load balancer: %v", r)
	}
	checkGuideStats(t, l)

	body, err := os.ReadFile(guideFile(t, "alert.json"))
	if err != nil {
		t.Fatal(err)
	}
	posted := time.Now()
	if r := lb.Do(http.MethodPost, "/api/v1/alerts", string(body), nil); r.Code != http.StatusOK {
		t.Fatalf("POST /api/v1/alerts through the load balancer: %v", r)
	}
	checkGuideAlert(t, nodes)
	checkGuideMail(t, nodes, posted)
	checkGuideFailover(t, nodes, func() testkit.Response {
		return lb.Do(http.MethodPost, "/api/v1/alerts", strings.ReplaceAll(string(body), "TestAlert", "NextAlert"), nil)
	})
}

// applyGuideFirewall drops all inbound traffic of a host except 9093/tcp, 9094/tcp and 9094/udp.
func applyGuideFirewall(t *testing.T, host []string) {
	t.Helper()
	cmd := exec.Command(host[0], append(host[1:], testkit.NeedTool(t, "nft"), "-f", "-")...)
	cmd.Stdin = strings.NewReader(`table inet ufw {
chain input {
	type filter hook input priority 0; policy drop;
	iif lo accept
	ct state established,related accept
	meta l4proto { icmp, icmpv6 } accept
	tcp dport { 9093, 9094 } accept
	udp dport 9094 accept
}
}
`)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("nft: %v: %s", err, out)
	}
}

// checkGuideAlert checks that a node lists the alert posted through the load balancer.
func checkGuideAlert(t *testing.T, nodes []*guideNode) {
	t.Helper()
	found := 0
	for _, n := range nodes {
		list, err := n.client.Alerts()
		if err == nil && len(list) == 1 && list[0].Labels["alertname"] == "TestAlert" && list[0].Receivers[0].Name == "warning-alerts" {
			found++
		}
	}
	// Only one node has the alert until the nodes exchange it.
	if found == 0 {
		t.Error("no node lists the alert for its receiver")
	}
}

// guideFile returns the absolute path of one of the guide's files.
func guideFile(t *testing.T, name string) string {
	t.Helper()
	path, err := filepath.Abs(filepath.Join("testdata", "guide", name))
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// startGuideNode starts node i with exactly the guide's flags. The node has its own mail server on
// localhost:587, and private overlays of /etc and /var/lib.
func startGuideNode(t *testing.T, l *testkit.LAN, i int) *guideNode {
	t.Helper()
	host := l.AddHost(fmt.Sprint("n", i), 9+i)
	applyGuideFirewall(t, host)
	n := &guideNode{mail: startExim(t, eximOptions{Addr: "127.0.0.1", Host: "localhost", Port: 587, Wrap: host})}
	text, err := os.ReadFile(guideFile(t, fmt.Sprintf("node%d.flags", i)))
	if err != nil {
		t.Fatal(err)
	}
	var flags []string
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "--") {
			flags = append(flags, strings.TrimSpace(line))
		}
	}
	setup := `mount -t tmpfs tmpfs "$0"
for d in etc var/lib; do
	mkdir -p "$0/$d/up" "$0/$d/work"
	mount -t overlay overlay -o "lowerdir=/$d,upperdir=$0/$d/up,workdir=$0/$d/work" "/$d"
	mkdir -p "/$d/alertmanager"
done
cp "$1" /etc/alertmanager/alertmanager.yml
cd /var/lib/alertmanager
shift
exec "$@"`
	wrap := append(slices.Clone(host), "sh", "-ec", setup, t.TempDir(), guideFile(t, "alertmanager.yml"))
	n.process = testkit.Start(t, testkit.Spec{
		Name: fmt.Sprint("node", i),
		Argv: slices.Concat(wrap, testkit.UnderTest(t).Argv, flags),
		Env:  []string{"SSL_CERT_FILE=" + n.mail.CA},
	})
	n.client = testkit.NewClient("http://" + l.Addr(9+i) + ":9093")
	if !testkit.Eventually(10*time.Second, 50*time.Millisecond, func() bool { return n.client.Get("/-/ready").Code == 200 }) {
		t.Fatalf("node %d is not ready within 10 s", i)
	}
	t.Cleanup(func() {
		if n.process.Running() {
			n.process.Terminate(t, 30*time.Second) // TimeoutStopSec of the units
		}
	})
	return n
}

// awaitGuidePeers waits until each node's v1 status is ready and lists want peers.
func awaitGuidePeers(t *testing.T, nodes []*guideNode, want int) {
	t.Helper()
	var last string
	ok := testkit.Eventually(20*time.Second, 100*time.Millisecond, func() bool {
		for _, n := range nodes {
			var got struct {
				Status string
				Data   struct {
					Cluster struct {
						Status string
						Peers  []testkit.Peer
					}
				}
			}
			r := n.client.Get("/api/v1/status")
			last = n.process.Name + ": " + r.String()
			if r.Code != 200 || json.Unmarshal([]byte(r.Body), &got) != nil || got.Data.Cluster.Status != "ready" || len(got.Data.Cluster.Peers) != want {
				return false
			}
			for _, p := range got.Data.Cluster.Peers {
				if !strings.HasPrefix(p.Address, "203.0.113.") || !strings.HasSuffix(p.Address, ":9094") {
					t.Fatalf("%s lists a peer at %s, want the advertised addresses", n.process.Name, p.Address)
				}
			}
		}
		return true
	})
	if !ok {
		t.Fatalf("not all nodes are ready with %d peers after 20 s; last: %s", want, last)
	}
}

// checkGuideStats checks that the load balancer sees all three servers as up.
func checkGuideStats(t *testing.T, l *testkit.LAN) {
	t.Helper()
	r := testkit.NewClient("http://" + l.Addr(20) + ":8404").Get("/stats;csv")
	rows, err := csv.NewReader(strings.NewReader(strings.TrimPrefix(r.Body, "# "))).ReadAll()
	if err != nil {
		t.Fatalf("GET /stats: %v: %v", r, err)
	}
	status, up := slices.Index(rows[0], "status"), 0
	for _, row := range rows[1:] {
		if strings.HasPrefix(row[1], "alertmanager") && strings.HasPrefix(row[status], "UP") {
			up++
		}
	}
	if up != 3 {
		t.Errorf("the load balancer sees %d servers up, want 3", up)
	}
}

// emails returns the messages that all nodes have sent.
func emails(nodes []*guideNode) (all []email) {
	for _, n := range nodes {
		all = append(all, n.mail.emails()...)
	}
	return all
}

// checkGuideMail checks that the guide's alert is mailed after its group_wait.
func checkGuideMail(t *testing.T, nodes []*guideNode, posted time.Time) {
	t.Helper()
	if !testkit.Eventually(mailTimeout, 100*time.Millisecond, func() bool { return len(emails(nodes)) > 0 }) {
		t.Fatalf("no mail within %v", mailTimeout)
	}
	took := time.Since(posted)
	if sending := testkit.Seconds(3 * testkit.Slowdown(t)); took < 30*time.Second || took > 30*time.Second+sending {
		t.Errorf("the mail came %v after the alert, want the group wait of 30 s and at most %v to send it", took, sending)
	}
	m := emails(nodes)[0]
	if m.Subject != "WARNING: TestAlert" || m.To != "warnings@example.com" || m.From != "alertmanager@example.com" || m.ID == "" {
		t.Errorf("the mail is %q from %q to %q with the ID %q; want the guide's subject and addresses, and an ID", m.Subject, m.From, m.To, m.ID)
	}
	for _, want := range []string{
		"Alert: Test alert for cluster verification", "Severity: warning", "Instance: test-server",
		"Description: This is a test alert to verify cluster functionality",
	} {
		if !strings.Contains(m.Text, want) {
			t.Errorf("the mail does not contain %q:\n%s", want, m.Text)
		}
	}
}

// checkGuideFailover kills the first node and posts another alert, which must be mailed once. It
// also checks that the other nodes did not repeat the first alert's mail, since their turn to send
// it has passed by then.
func checkGuideFailover(t *testing.T, nodes []*guideNode, post func() testkit.Response) {
	t.Helper()
	if !testkit.Eventually(5*time.Second, 50*time.Millisecond, func() bool { live, ok := nodes[0].client.Metric("tocsin_claims_live"); return ok && live == 0 }) {
		t.Error("the first notification is not settled")
	}
	nodes[0].process.Kill()
	if r := post(); r.Code != http.StatusOK {
		t.Fatalf("POST /api/v1/alerts through the load balancer, with one server down: %v", r)
	}
	testkit.Eventually(mailTimeout, 100*time.Millisecond, func() bool { return len(emails(nodes)) > 1 })
	time.Sleep(3 * time.Second)
	var subjects []string
	for _, m := range emails(nodes) {
		subjects = append(subjects, m.Subject)
	}
	slices.Sort(subjects)
	if want := []string{"WARNING: NextAlert", "WARNING: TestAlert"}; !slices.Equal(subjects, want) {
		t.Errorf("the mails are %q, want %q", subjects, want)
	}
}
