package config_test

import (
	"fmt"
	"log"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// Check reports all problems at once, each with its position.
func ExampleCheck() {
	problems := config.Check("alertmanager.yml", []byte(`route:
  receiver: on-cal
  group_wiat: 30s
receivers:
  - name: on-call
`))
	for _, p := range problems {
		fmt.Println(p)
	}
	// Output:
	// alertmanager.yml:2:13: there is no receiver "on-cal"; did you mean on-call?
	// alertmanager.yml:3:3: unknown key group_wiat; did you mean group_wait?
}

// A loaded configuration has the routing tree and the receivers, ready for use.
func ExampleLoad() {
	version := &model.ConfigVersion{YAML: []byte(`route:
  receiver: default
  routes:
    - matchers: [team="db"]
      receiver: database
receivers:
  - name: default
  - name: database
    webhook_configs:
      - url: http://db-pager.internal/alerts
`)}
	c, err := config.Load(version, config.Options{})
	if err != nil {
		log.Fatal(err)
	}
	labels := alert.NewLabels(map[string]string{"alertname": "DiskFull", "team": "db"})
	for _, r := range c.Routes.Match(labels) {
		for _, integration := range c.Integrations(r.Receiver) {
			fmt.Println(r.Receiver, integration.Name())
		}
	}
	// Output: database webhook
}

// Compare reports where a secret changed without revealing it.
func ExampleCompare() {
	version := func(key string) *model.ConfigVersion {
		return &model.ConfigVersion{YAML: fmt.Appendf(nil, `route:
  receiver: on-call
receivers:
  - name: on-call
    pagerduty_configs:
      - routing_key: %s
`, key)}
	}
	diff, err := config.Compare(version("old-key"), version("new-key"))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%q %q\n", diff.Text, diff.Secrets)
	// Output: "" ["receivers[on-call].pagerduty_configs[0].routing_key"]
}
