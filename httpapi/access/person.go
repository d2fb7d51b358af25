package access

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"tocsin/fsm/model"
	"tocsin/httpapi/access/sso"
)

// maxNameBytes is the length of the longest name that the audit log does not truncate.
const maxNameBytes = model.MaxActorBytes/2 - len(model.UserPrefix)

var errName = fmt.Errorf("the user's name must have 1 to %d bytes of printable text", maxNameBytes)

// newPerson returns the actor for a person. It keeps only the groups that a grant names, as far as
// they fit into model.MaxGroupsBytes.
func (c *configured) newPerson(name string, groups []string) (model.Actor, error) {
	if name == "" || len(name) > maxNameBytes || !utf8.ValidString(name) ||
		strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsGraphic(r) }) {
		return model.Actor{}, errName
	}
	unseen := make(map[string]bool, len(groups))
	for _, g := range groups {
		unseen[g] = true
	}
	var kept []string
	size := 0
	for _, grant := range c.Grants {
		for _, g := range grant.Groups {
			if unseen[g] && size+len(g) < model.MaxGroupsBytes {
				kept = append(kept, g)
				size += len(g) + 1
				delete(unseen, g)
			}
		}
	}
	return model.Actor{Name: model.UserPrefix + name, Person: true, Groups: strings.Join(kept, "\n")}, nil
}

// grantsOf returns the grants that apply to a person.
func (c *configured) grantsOf(person model.Actor) []grant {
	groups := strings.Split(person.Groups, "\n")
	var all []grant
	for _, g := range c.Grants {
		if len(g.Groups) == 0 || slices.ContainsFunc(g.Groups, func(name string) bool { return slices.Contains(groups, name) }) {
			all = append(all, grant{role: roleNamed(g.Role), team: g.Team})
		}
	}
	return all
}

// findPerson returns the person named by the proxy, a JWT or the session cookie. It returns nil
// if the request names nobody.
func (g *Gate) findPerson(r *http.Request, snap *snapshot, policy Policy, creds credential) (*caller, *model.Error) {
	c := snap.configured
	var person model.Actor
	var err error
	var hasSession bool
	switch {
	case isOnSocket(r):
		return nil, nil
	case c.isFromProxy(r) && strings.Join(r.Header.Values(c.Proxy.UserHeader), "") != "":
		person, err = c.proxiedPerson(r.Header)
	case c.provider == nil:
		return nil, nil
	case creds.isBearer && c.provider.IsIssuerOf(creds.secret):
		if policy.isOpenToAll(snap) {
			return nil, nil // alerts and health checks must not wait for the provider
		}
		var owner sso.Person
		if owner, err = c.provider.VerifyBearer(r.Context(), creds.secret); err == nil {
			person, err = c.newPerson(owner.Name, owner.Groups)
		}
	case policy.WebUI:
		person, _, hasSession = g.sessionPerson(snap, r)
		if !hasSession {
			return nil, nil
		}
	default:
		return nil, nil
	}
	if err != nil {
		return nil, g.badPersonError(r, err)
	}
	return &caller{actor: person, grants: c.grantsOf(person), hasSession: hasSession}, nil
}

// proxiedPerson returns the person in the headers of a request from the trusted proxy.
func (c *configured) proxiedPerson(h http.Header) (model.Actor, error) {
	for _, name := range []string{c.Proxy.UserHeader, c.Proxy.GroupsHeader} {
		if len(h.Values(name)) > 1 {
			// The proxy appends to the header, so one of the values is the client's own.
			return model.Actor{}, errors.New("the request has more than one " + name + " header; make the proxy replace the header")
		}
	}
	var groups []string
	for _, list := range h.Values(c.Proxy.GroupsHeader) {
		for g := range strings.SplitSeq(list, ",") {
			groups = append(groups, strings.TrimSpace(g))
		}
	}
	return c.newPerson(h.Get(c.Proxy.UserHeader), groups)
}

// badPersonError returns the response to a failed identification of a person. The details of an
// outage name internal addresses, so they go only to the log.
//
// An outage is not reported as a temporary error, because the server responds to those with the
// alerts view, which this caller may not see.
func (g *Gate) badPersonError(r *http.Request, err error) *model.Error {
	denied := &model.Error{Kind: model.ErrUnauthenticated, Message: err.Error(), Cause: reason(reasonUnknown), Hint: "see `tocsin help sso`"}
	switch {
	case errors.Is(err, errNoProvider):
		denied.Kind = model.ErrNotFound
	case errors.Is(err, sso.ErrExpired):
		denied.Cause, denied.Hint = reason(reasonExpired), "get a new JWT from the provider"
	case errors.Is(err, sso.ErrUnavailable):
		denied.Message = sso.ErrUnavailable.Error() + "; try again later, or use a token"
		denied.Hint = "`tocsin doctor` shows the cause"
		if g.logThrottle.allow(remoteHost(r)) {
			g.logger.Warn("Failed to reach the sign-in provider", "err", err)
		}
	}
	return denied
}
