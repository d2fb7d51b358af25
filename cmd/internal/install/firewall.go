package install

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// rule allows incoming traffic from one address to a port.
type rule struct {
	port     string
	protocol string
	source   netip.Addr
}

// rulesFor returns rules that open the cluster port to peers.
func rulesFor(peers []netip.Addr) []rule {
	var out []rule
	for _, ip := range peers {
		out = append(out, rule{"9094", "tcp", ip}, rule{"9094", "udp", ip})
	}
	return out
}

// firewallStep adds firewall rules.
type firewallStep struct {
	firewall Firewall
	peers    []netip.Addr
}

func (s firewallStep) String() string { return "add " + s.describeRules() }

func (s firewallStep) describeRules() string {
	var sources []string
	for _, ip := range s.peers {
		sources = append(sources, ip.String())
	}
	return string(s.firewall) + " rules for 9094/tcp, 9094/udp from " + strings.Join(sources, ", ")
}

// Done implements Step.
func (s firewallStep) Done(ctx context.Context, m *Machine) (bool, error) {
	missing, err := s.findRules(ctx, m, false)
	return len(missing) == 0, err
}

// Do implements Step.
func (s firewallStep) Do(ctx context.Context, m *Machine) (func(context.Context) error, error) {
	missing, err := s.findRules(ctx, m, false)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context) error { return s.changeRules(ctx, m, missing, false) }, s.changeRules(ctx, m, missing, true)
}

// findRules returns those of the step's rules that the firewall already has. If wantPresent is
// false, it returns the missing rules instead.
func (s firewallStep) findRules(ctx context.Context, m *Machine, wantPresent bool) ([]rule, error) {
	var existing []string
	var format func(rule) string
	switch s.firewall {
	case UFW:
		out, err := m.run(ctx, "ufw", "show", "added")
		if err != nil {
			return nil, err
		}
		for line := range strings.Lines(out) {
			line, _, _ = strings.Cut(strings.TrimSpace(line), " comment ")
			existing = append(existing, line)
		}
		format = func(r rule) string { return "ufw " + strings.Join(r.ufw(), " ") }
	case Firewalld:
		rich, err := m.run(ctx, "firewall-cmd", "--permanent", "--list-rich-rules")
		if err != nil {
			return nil, err
		}
		for line := range strings.Lines(rich) {
			existing = append(existing, strings.TrimSpace(line))
		}
		format = rule.firewalld
	default:
		return nil, fmt.Errorf("BUG: firewall %q", s.firewall)
	}
	var out []rule
	for _, r := range rulesFor(s.peers) {
		if slices.Contains(existing, format(r)) == wantPresent {
			out = append(out, r)
		}
	}
	return out, nil
}

// changeRules adds or removes rules.
func (s firewallStep) changeRules(ctx context.Context, m *Machine, rules []rule, add bool) error {
	if s.firewall == UFW {
		for _, r := range rules {
			args := append([]string{"delete"}, r.ufw()...)
			if add {
				args = append(r.ufw(), "comment", Account)
			}
			if _, err := m.run(ctx, "ufw", args...); err != nil {
				return err
			}
		}
		return nil
	}
	verb := "--remove-rich-rule="
	if add {
		verb = "--add-rich-rule="
	}
	var args []string
	for _, r := range rules {
		args = append(args, verb+r.firewalld())
	}
	// firewalld keeps the permanent and the runtime configuration separately.
	_, permanentErr := m.run(ctx, "firewall-cmd", append([]string{"--permanent"}, args...)...)
	_, runtimeErr := m.run(ctx, "firewall-cmd", args...)
	return errors.Join(permanentErr, runtimeErr)
}

// ufw returns the rule as ufw arguments, in the form that `ufw show added` prints.
func (r rule) ufw() []string {
	return []string{"allow", "from", r.source.String(), "to", "any", "port", r.port, "proto", r.protocol}
}

// firewalld returns the rule as a rich rule, in the form that firewall-cmd lists.
func (r rule) firewalld() string {
	family := "ipv6"
	if r.source.Is4() {
		family = "ipv4"
	}
	return fmt.Sprintf("rule family=%q source address=%q port port=%q protocol=%q accept", family, r.source, r.port, r.protocol)
}

// removeFirewallStep removes the rules of a firewallStep.
type removeFirewallStep struct{ rules firewallStep }

func (s removeFirewallStep) String() string { return "remove " + s.rules.describeRules() }

// Done implements Step.
func (s removeFirewallStep) Done(ctx context.Context, m *Machine) (bool, error) {
	present, err := s.rules.findRules(ctx, m, true)
	return len(present) == 0, err
}

// Do implements Step.
func (s removeFirewallStep) Do(ctx context.Context, m *Machine) (func(context.Context) error, error) {
	present, err := s.rules.findRules(ctx, m, true)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context) error { return s.rules.changeRules(ctx, m, present, true) }, s.rules.changeRules(ctx, m, present, false)
}

// Firewall identifies a firewall manager.
type Firewall string

// Supported firewall managers.
const (
	NoFirewall Firewall = ""
	UFW        Firewall = "ufw"
	Firewalld  Firewall = "firewalld"
)

// allowAPICommand returns the command that opens the API port to one address, written as ADDRESS.
func (f Firewall) allowAPICommand() string {
	if f == UFW {
		return "ufw allow from ADDRESS to any port 9093 proto tcp"
	}
	return `firewall-cmd --permanent --add-rich-rule='rule family="ipv4" source address="ADDRESS" port port="9093" protocol="tcp" accept'` +
		` && firewall-cmd --reload`
}

func detectFirewall(ctx context.Context, m *Machine) Firewall {
	if out, err := m.run(ctx, "ufw", "status"); err == nil && strings.Contains(out, "Status: active") {
		return UFW
	}
	if out, err := m.run(ctx, "firewall-cmd", "--state"); err == nil && strings.Contains(out, "running") {
		return Firewalld
	}
	return NoFirewall
}
