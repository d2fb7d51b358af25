//go:build system

package acceptance_test

import "fmt"

// gitTeams is the tocsin.yml of the guide "git". The URLs of both teams are only in their directories.
const gitTeams = `access: {anonymous: viewer}
teams:
  web: {matchers: [team="web"], local_receivers: true, secrets_dir: secrets/web}
  shop: {matchers: [team="shop"], local_receivers: true, secrets_dir: secrets/shop}
`

func teamFileReading(path string) string {
	return fmt.Sprintf("route: {receiver: old}\nreceivers: [{name: old, webhook_configs: [{url_file: %q}]}]\n", path)
}

// applyTeamsWithSecrets mounts a secret for each team as Kubernetes does, and applies the teams' files.
func applyTeamsWithSecrets(r *reader) {
	sh("mkdir -p first/teams && cp alertmanager.yml tocsin.yml first")(r)
	for _, team := range []string{"web", "shop"} {
		sh("mkdir -p secrets/" + team + "/..1 && cd secrets/" + team + " && ln -s ..1 ..data && ln -s ..data/url url")(r)
		file("secrets/"+team+"/..1/url", "https://hooks.example.com/secret"+team)(r)
		file("first/teams/"+team+".yml", teamFileReading("url"))(r)
	}
	file("main.url", "https://hooks.example.com/secretmain")(r)
	sh("tocsin config apply first")(r)
}

// checkTeamsSecrets expects that each team is notified at its own secret URL, and can use no other one.
func checkTeamsSecrets(r *reader) {
	for team, other := range map[string]string{"web": "shop", "shop": "web"} {
		sh("! grep -rF " + r.sinks["secret"+team].URL + " alerting")(r)
		sh("tocsin alert add Own" + team + " team=" + team)(r)
		notified("secret"+team, "Own"+team)(r)

		sh(fmt.Sprintf("cd secrets/%s && ln -s ../%s/url other && ln -s ../../main.url main", team, other))(r)
		for path, want := range map[string]string{
			"../" + other + "/url": "only below its secrets_dir", r.path("node", "main.url"): "only below its secrets_dir",
			"other": "escapes", "main": "escapes",
		} {
			file("wrong.yml", teamFileReading(path))(r)
			shows("! tocsin config apply --team "+team+" wrong.yml", "wrong.yml:2: … "+want)(r)
		}
	}
	sh("ln -sfn ../shop/..1 secrets/web/..data")(r)
	shows("! tocsin receiver test web/new", "escapes")(r)
	if got := r.sinks["secretshop"].Accepted(); len(got) != 1 {
		r.t.Errorf("the team shop got %d messages, want only its own", len(got))
	}
}
