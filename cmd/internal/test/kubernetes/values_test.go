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
	const values = `
replicas: 5
image: {pullSecrets: [registry]}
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
	} {
		if !strings.Contains(objects, want) {
			t.Errorf("the objects do not contain %s", want)
		}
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
