package migrate

import (
	"crypto/md5"
	"encoding/binary"
	"fmt"
	"path/filepath"
	"strings"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// checkConfig loads the configuration as a node would.
func (r *findings) checkConfig(am *Alertmanager) {
	if len(am.Config) == 0 {
		return
	}
	if am.Masked {
		r.add(Todo, "config", "pass the file with --config",
			"only the configuration shown by the API was checked, without secrets, templates or referenced files")
	}
	if am.runsOtherConfig() {
		r.add(Todo, "config", "find out which file it uses, or reload it first",
			"%s is not the configuration that Alertmanager is running (their hashes differ)", am.ConfigFile)
	}
	v := &model.ConfigVersion{YAML: am.Config}
	problems := config.Check(config.MainFile, am.Config)
	if am.ConfigFile != "" {
		bundled, err := config.Bundle(am.ConfigFile)
		if err != nil {
			r.add(Blocker, "config", "", "%v", err)
			return
		}
		v = bundled
		problems = config.CheckVersion(am.ConfigFile, v, config.Paths{Main: am.ConfigFile}.Options(config.Options{Elsewhere: true}))
	}
	_, loadErr := config.Load(v, config.Paths{Main: am.ConfigFile}.Options(config.Options{Elsewhere: true}))
	hasBlocker := false
	for _, p := range problems {
		if am.Masked && strings.Contains(p.Message, "<secret>") {
			continue // the API masks secrets
		}
		if loadErr == nil {
			r.add(Todo, "config", "correct it; until then, this part fails as it does in Alertmanager", "%s", p)
			continue
		}
		hasBlocker = true
		r.add(Blocker, "config", "correct it", "%s", p)
	}
	if hasBlocker {
		return
	}
	r.add(Same, "config", "", "the configuration is valid")
	r.checkTemplates(am, v)
	r.checkDuplicateRoutes(v, am.Masked)
	if am.ConfigFile != "" {
		r.checkFiles(am, v)
	}
}

// runsOtherConfig reports whether the running Alertmanager has loaded another text than the given file's. It
// computes the file's hash in the same way as the alertmanager_config_hash metric.
func (am *Alertmanager) runsOtherConfig() bool {
	if am.ConfigFile == "" || am.Hash == 0 {
		return false
	}
	sum := md5.Sum(am.Config)
	var b [8]byte
	copy(b[:], sum[:6])
	return float64(binary.LittleEndian.Uint64(b[:])) != am.Hash
}

func (r *findings) checkTemplates(am *Alertmanager, v *model.ConfigVersion) {
	if am.ConfigFile == "" {
		return
	}
	globs, empty := config.TemplateGlobs(am.ConfigFile, v)
	for _, g := range empty {
		r.add(Todo, "templates", "correct the path, or make sure that it exists where Tocsin runs", "the pattern %q matches no file", g)
	}
	if globs > 0 {
		r.add(Changes, "templates", "after changing a template, reload or run `tocsin config apply`",
			"template files (%d) are part of the configuration version and are replicated to all nodes", len(v.Templates))
	}
}

// checkDuplicateRoutes reports routes that are defined more than once. Alertmanager deduplicates
// their notifications, because they share a notification log entry. Tocsin notifies for each route.
func (r *findings) checkDuplicateRoutes(v *model.ConfigVersion, masked bool) {
	tree, err := config.Routes(v)
	if err != nil {
		if !masked {
			r.add(Blocker, "config", "", "%v", err)
		}
		return
	}
	for _, route := range tree.Routes() {
		if route.LedgerKey(alert.Labels{}) != route.GroupKey(alert.Labels{}) {
			r.add(Changes, "routes", "",
				"the route %s to %s is defined more than once: Alertmanager deduplicates their notifications, but Tocsin notifies for each",
				route.Key, route.Receiver)
		}
	}
}

// checkFiles reports the files that the configuration references, such as a password_file. They are
// not replicated, so each node needs its own copy.
func (r *findings) checkFiles(am *Alertmanager, v *model.ConfigVersion) {
	loaded, err := config.Load(v, config.Paths{Main: am.ConfigFile}.Options(config.Options{Elsewhere: true}))
	if err != nil {
		r.add(Blocker, "config", "", "%v", err)
		return
	}
	for _, file := range loaded.Files {
		fix := fmt.Sprintf("make sure that %s is identical on every node and readable by the user that Tocsin runs as", file.Path)
		switch {
		case file.Err != nil:
			r.add(Todo, "files", fix, "the configuration references a file that cannot be read on this machine: %v", file.Err)
		case !filepath.IsAbs(file.Path):
			r.add(Todo, "files", "start Tocsin in the same directory, or use an absolute path", "%s is relative to the working directory", file.Path)
		default:
			r.add(Changes, "files", fix, "%s is not replicated: each node reads its own copy", file.Path)
		}
	}
	r.checkReceivers(loaded)
}

// checkReceivers reports the differences that receivers will notice.
func (r *findings) checkReceivers(c *config.Config) {
	types := make(map[string]int)
	resolvesMuted := make(map[bool]int)
	for _, receiver := range c.Receivers {
		for _, i := range receiver.Integrations {
			types[i.Name()]++
			if i.SendResolved() {
				resolvesMuted[c.Extensions.ResolvesMuted(model.DeliveryKey{Receiver: receiver.Name, Integration: i.Identity()})]++
			}
		}
	}
	if n := types["webhook"]; n > 0 {
		r.add(Changes, "receivers", "", "webhooks (%d) also get an Idempotency-Key header and a deliveryId field", n)
		r.add(Changes, "receivers", "for GoAlert, Alerta or Grafana OnCall, see \"Services behind a webhook\" in `tocsin help compatibility`",
			"webhooks (%d) can get fewer messages about resolved alerts, and with max_alerts, the whole group's status", n)
	}
	if n := types["email"]; n > 0 {
		r.add(Changes, "receivers", "", "email integrations (%d) reuse the Message-Id when the same node sends a message again", n)
	}
	if n := resolvesMuted[true]; n > 0 {
		r.add(Changes, "receivers", "", "webhooks and incident services (%d) learn that a notified group has resolved even while it is muted", n)
	}
	if n := resolvesMuted[false]; n > 0 {
		r.add(Changes, "receivers", "to tell them, set resolve_muted: true for their receivers in tocsin.yml",
			"chat and mail integrations (%d) are not told of alerts that resolve while they are muted", n)
	}
	total := 0
	for _, n := range types {
		total += n
	}
	r.add(Changes, "receivers", "",
		"long or rejected messages, retries and the end of a time interval differ in a few cases; see `tocsin help compatibility`")
	r.add(Same, "receivers", "", "integrations (%d) of receivers (%d) otherwise send what Alertmanager sends, with the same group keys",
		total, len(c.Receivers))
}
