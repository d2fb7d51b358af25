package doctor

// SignIn is the result of asking the OpenID Connect provider for its endpoints and keys.
type SignIn struct {
	Issuer string `json:"issuer"`
	Error  string `json:"error,omitempty"`
}

// checkSignIn only warns about a provider that is down, because notifications do not depend on it.
func checkSignIn(rep *report, n *Facts) {
	switch s := n.SignIn; {
	case s == nil:
	case s.Error != "":
		rep.warn(CheckSignIn, n.name(), s.Error,
			"until the provider responds, sign in with a token; existing sessions keep working: `tocsin help sso`")
	default:
		rep.ok(CheckSignIn, n.name(), "the provider "+s.Issuer+" responds")
	}
}
