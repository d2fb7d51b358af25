// Package access authenticates and authorizes HTTP requests.
//
// It defines the roles, the role that each route requires (routeroles.go), API tokens, and the
// policy for anonymous requests. By default a node behaves like Alertmanager: anyone may read, post
// alerts and change silences. Tocsin's own API is read-only for anonymous requests. A change must
// carry a token, or come from the node's own machine (over loopback or the admin socket).
//
//   - A generated secret has 256 random bits, and the cluster stores its SHA-256. A slow hash such as
//     bcrypt would add nothing for such a secret, and would slow down every POST of alerts.
//   - Tokens are looked up in the node's own state, so they work without a quorum. A revoked
//     token is rejected as soon as the node has applied the revocation.
//   - A token takes precedence over the caller's address, so an invalid token is rejected even
//     on the node's own machine. A request from that machine without a token has the admin
//     role, so that operators cannot lock themselves out.
//   - A request with a forwarding header is never local, whatever address the header contains.
//   - The access block of tocsin.yml overrides the stored policy and adds tokens (configured.go).
//     It also names a proxy or a provider that identifies people, and grants them roles
//     (person.go). A token takes precedence over a person.
//   - A team's token can read whatever a viewer can, but writes only to the routes in teamRoutes.
//   - A secret appears only in the response that creates it, never in a log or an audit entry.
package access
