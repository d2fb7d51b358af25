package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	commoncfg "github.com/prometheus/common/config"
	"gopkg.in/yaml.v3"
)

// setDirectory resolves relative paths against dir. a may be nil.
func (a *Access) setDirectory(dir string) {
	if a == nil {
		return
	}
	for i := range a.Tokens {
		a.Tokens[i].SecretFile = commoncfg.JoinDir(dir, a.Tokens[i].SecretFile)
	}
	if o := a.OIDC; o != nil {
		o.ClientSecretFile = commoncfg.JoinDir(dir, o.ClientSecretFile)
		o.HTTPConfig.SetDirectory(dir)
	}
}

// secretFiles returns the secret file of each token and of the sign-in, by their descriptions. a may be nil.
func (a *Access) secretFiles() map[string]string {
	if a == nil {
		return nil
	}
	all := make(map[string]string)
	for _, t := range a.Tokens {
		all[fmt.Sprintf("token %q", t.Name)] = t.SecretFile
	}
	if a.OIDC != nil {
		all["sign-in"] = a.OIDC.ClientSecretFile
	}
	return all
}

// probe returns a defect for each secret that has become unusable since checkAccessFiles. a may be nil.
func (a *Access) probe() (all []Defect) {
	files := a.secretFiles()
	for _, user := range slices.Sorted(maps.Keys(files)) {
		if _, err := ReadAccessSecret(files[user]); err != nil {
			message := fmt.Sprintf("this node rejects the %s: %v", user, err)
			all = append(all, Defect{Problem: Problem{File: ExtensionsFile, Message: message, UnreadableFile: files[user]}, kind: unreadableFile})
		}
	}
	return all
}

// ReadAccessSecret returns the secret in a file that the access block names, without the white
// space around it. It returns an error if the file is unreadable or the secret is unusable. The
// error does not contain the secret.
func ReadAccessSecret(path string) (string, error) {
	secret, err := readSecret(path)
	switch {
	case err != nil:
		return "", err
	case len(secret) < minAccessSecret:
		return "", fmt.Errorf("the secret in %s is shorter than %d characters", path, minAccessSecret)
	case strings.ContainsFunc(secret, unicode.IsControl):
		return "", fmt.Errorf("the secret in %s is not a single line of text", path)
	}
	return secret, nil
}

// checkAccessFiles runs the node-specific checks on the access block, which may be nil. Its problems
// are never mere defects, because a node would then reject Prometheus while it looks healthy.
func (w *walker) checkAccessFiles(a *Access, o Options) {
	if a == nil {
		return
	}
	n := lookup(w.doc.root, "access")
	if a.OIDC != nil {
		if _, err := commoncfg.NewClientFromConfig(*a.OIDC.HTTPConfig, "check"); err != nil && unreadablePath(err) == "" {
			w.report(lookup(n, "oidc"), "http_config: %v", err)
		}
	}
	if !o.NeedFiles {
		return
	}
	w.requireFiles(localFiles(a, o.extensionsDir(), nil))
	owners := make(map[string]string)
	check := func(at *yaml.Node, path, owner, fix string) {
		switch secret, err := ReadAccessSecret(path); {
		case unreadablePath(err) != "":
		case err != nil:
			w.report(at, "%v; %s", err, fix)
		case owners[secret] != "":
			w.report(at, "this secret is also that of %s; %s", owners[secret], fix)
		default:
			owners[secret] = owner
		}
	}
	for i, t := range a.Tokens {
		check(lookup(entry(n, "tokens", i), "secret_file"), t.SecretFile, "the token "+t.Name, "create a new secret with `openssl rand -hex 32`")
	}
	if a.OIDC != nil {
		check(lookup(lookup(n, "oidc"), "client_secret_file"), a.OIDC.ClientSecretFile, "the client",
			"have the provider issue a new, random client secret")
	}
}
