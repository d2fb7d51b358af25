// Package sso talks to an OpenID Connect provider: it runs the authorization code flow, and verifies
// the provider's JWTs. It reports who a person is, and leaves their permissions to package access.
//
// The provider may be part of the outage that Tocsin reports. So this package starts no goroutines
// and sends no request until somebody signs in. Every request has a deadline, a size limit and a
// rate limit, and only a few callers at a time may wait for the provider.
package sso
