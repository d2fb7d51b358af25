package enroll

import "time"

// CertificateExpiry returns when this node's certificate or the active CA expires, whichever is
// earlier. It returns the zero time if the node has neither.
func (ca *CA) CertificateExpiry() time.Time {
	node, signer := ca.expiryTimes()
	if node.IsZero() || !signer.IsZero() && signer.Before(node) {
		return signer
	}
	return node
}

// expiryTimes returns the expiry times of this node's certificate and of the active CA. Each is
// zero if there is no such certificate.
func (ca *CA) expiryTimes() (node, signer time.Time) {
	if ca.opts.Trust == nil {
		return node, signer
	}
	if c := ca.opts.Trust.Certificate(); c != nil {
		node = c.NotAfter
	}
	if a, _, ok := ca.authorities(); ok {
		if _, s, err := a.Open(); err == nil && s != nil {
			signer = s.Certificate.NotAfter
		}
	}
	return node, signer
}
