package app

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"tocsin/dispatcher/service/amimport"
	"tocsin/fsm/model"
)

// isShadow reports whether the node runs beside an Alertmanager, and sends nothing.
func (s *Settings) isShadow() bool { return len(s.Shadow) > 0 }

// shadowURLs parses --shadow. Its errors quote no value, because that may have a password.
func (s *Settings) shadowURLs() (urls []*url.URL, err error) {
	seen := make(map[string]bool)
	for _, list := range s.Shadow {
		for text := range strings.SplitSeq(list, ",") {
			u, err := url.Parse(strings.TrimSpace(text))
			// An "@" after the host is the end of a password that lacks escapes.
			if err != nil || u.Scheme != "http" && u.Scheme != "https" ||
				u.Host == "" || u.RawQuery != "" || strings.Contains(u.Path+u.Fragment, "@") {
				return nil, errors.New("--shadow must be a URL such as http://alertmanager:9093; percent-encode special characters in a password")
			}
			name := amimport.InstanceName(u)
			if seen[name] {
				return nil, fmt.Errorf("--shadow names %s twice", name)
			}
			seen[name] = true
			urls = append(urls, u)
		}
	}
	return urls, nil
}

// isolateShadow discards the settings with which a shadow would meet other nodes. They are not errors,
// so that a shadow can start with a copy of Alertmanager's flags. Flags.Warnings reports them.
func (s *Settings) isolateShadow() {
	if s.isShadow() {
		c := &s.Cluster
		c.ListenAddress = ""
		c.AdvertiseAddress = ""
		c.Peers = nil
		c.JoinTokenFile = ""
		c.TLSConfigFile = ""
		s.Raft = RaftSettings{}
	}
}

// checkShadowDir keeps a shadow out of Alertmanager's data directory. Its mark would block the migration
// of that directory, and deleting the shadow's data would delete Alertmanager's silences.
func (n *Node) checkShadowDir() error {
	if dir := n.opts.storagePath(); n.opts.Settings.isShadow() && amimport.HasFiles(dir) {
		return fmt.Errorf("--storage.path=%s has Alertmanager's data: "+
			"use an empty directory for the shadow, which reads the silences over HTTP", dir)
	}
	return nil
}

// checkShadowMark keeps the data of shadows and of real nodes apart. A shadow is marked before it has
// a configuration, so a configuration without the mark belongs to a real node.
func (n *Node) checkShadowMark() error {
	dir, v := n.opts.storagePath(), n.machine.View()
	switch isShadow := n.opts.Settings.isShadow(); {
	case !isShadow && v.IsShadow():
		return fmt.Errorf("--storage.path=%s has the data of a shadow, whose record of unsent notifications would suppress real ones: "+
			"use an empty directory to send notifications, or set --shadow to continue the trial", dir)
	case isShadow && !v.IsShadow() && (v.Config() != nil || n.joinState.IsPending()):
		return fmt.Errorf("--storage.path=%s has the data of a node that sends notifications: "+
			"use an empty directory for the shadow, or remove --shadow", dir)
	}
	return nil
}

// shadowReadyTimeout is how long a new shadow may take to bootstrap its own Raft log.
const shadowReadyTimeout = 30 * time.Second

// startShadow starts following Alertmanager, if the node is a shadow.
func (n *Node) startShadow(ctx context.Context) error {
	urls, err := n.opts.Settings.shadowURLs()
	if len(urls) == 0 {
		return err
	}
	select {
	case <-n.cluster.Ready():
	case <-time.After(shadowReadyTimeout): // a new shadow then fails to write its mark, and reports why
	case <-ctx.Done():
		return ctx.Err()
	}
	n.shadow, err = amimport.StartShadow(ctx, amimport.ShadowOptions{
		URLs: urls, Transport: n.peerTransport(), Retention: n.opts.Settings.Retention,
		Machine: n.machine, Proposer: n.cluster.Raft, Now: n.cluster.Now, Logger: n.opts.Logger,
	})
	if err != nil {
		return err
	}
	n.opts.Logger.Info("Running as a shadow; no notifications are sent", "silences_from", n.shadow.Status().SilencesURL())
	n.startTask("shadow", closeTimeout, n.shadow.Run)
	return nil
}

// refuseJoin replaces join.Joiner.Join in a shadow.
func refuseJoin(context.Context, model.JoinRequest) (model.JoinResult, error) {
	return model.JoinResult{}, &model.Error{
		Kind: model.ErrInvalid, Message: "this node is a shadow, and joins no cluster",
		Hint: "start it without --shadow and with an empty --storage.path; see `tocsin help migrating`",
	}
}
