package model

import "tocsin/fsm/wire"

// The form of each type, see package wire. Numbers of fields never change, and those of
// fields that are gone are never used again.

// Wire is the form of DeliveryKey.
func (k *DeliveryKey) Wire(w *wire.Codec) {
	wire.Text(w, 1, &k.Group)
	wire.Text(w, 2, &k.Receiver)
	wire.Text(w, 3, &k.Integration)
}

// Wire is the form of Datum.
func (d *Datum) Wire(w *wire.Codec) {
	wire.Text(w, 1, &d.Key)
	wire.Uint(w, 2, &d.Kind)
	wire.Text(w, 3, &d.Str)
	wire.Int(w, 4, &d.Int)
	wire.Float(w, 5, &d.Float)
}

// Wire is the form of Delivery.
func (d *Delivery) Wire(w *wire.Codec) {
	wire.Uint(w, 1, &d.Seq)
	wire.Text(w, 2, &d.ID)
	wire.Message(w, 3, &d.Key)
	wire.Text(w, 4, &d.Node)
	wire.Array(w, 5, d.Token[:])
	wire.Uint(w, 6, &d.Outcome)
	wire.Uint(w, 7, &d.Reason)
	wire.Uint(w, 8, &d.Firing)
	wire.Uint(w, 9, &d.Resolved)
	wire.Uint(w, 10, &d.Tries)
	wire.Int(w, 11, &d.At)
	wire.Int(w, 12, &d.Stamp)
	wire.Int(w, 13, &d.Took)
	wire.Text(w, 14, &d.Error)
	wire.Bool(w, 15, &d.Degraded)
	wire.Bool(w, 16, &d.InLease)
}

// Wire is the form of Entry.
func (e *Entry) Wire(w *wire.Codec) {
	wire.Message(w, 1, &e.Key)
	wire.Uint(w, 2, &e.Rev)
	wire.Uint(w, 3, &e.Gen)
	wire.Int(w, 4, &e.Stamp)
	wire.Int(w, 5, &e.Changed)
	wire.Set(w, 6, &e.Must)
	wire.Set(w, 7, &e.Maybe)
	wire.Set(w, 8, &e.Resolved)
	wire.List(w, 9, &e.Data)
	wire.Uint(w, 10, &e.Attempt)
	wire.Int(w, 11, &e.NotBefore)
	wire.Optional(w, 12, &e.Claim)
	wire.List(w, 13, &e.ExpiredClaims)
	wire.List(w, 14, &e.Spent)
	wire.List(w, 15, &e.Merged)
	wire.List(w, 16, &e.Branches)
	wire.Uint(w, 17, &e.Idle)
	wire.Bool(w, 18, &e.Blank)
	wire.Uint(w, 19, &e.Doubt.Cause)
	wire.Set(w, 20, &e.Doubt.Alerts)
	wire.Int(w, 21, &e.Opened)
	wire.Int(w, 22, &e.Failing)
	wire.Uint(w, 23, &e.OwnRev)
}

// Wire is the form of Claim.
func (c *Claim) Wire(w *wire.Codec) {
	wire.Array(w, 1, c.Token[:])
	wire.Text(w, 2, &c.Node)
	wire.Uint(w, 3, &c.BaseRev)
	wire.Uint(w, 4, &c.BaseGen)
	wire.Uint(w, 5, &c.ConfigRev)
	wire.Uint(w, 6, &c.Rev)
	wire.Set(w, 7, &c.Firing)
	wire.Set(w, 8, &c.Resolved)
	wire.Uint(w, 9, &c.Reason)
	wire.Uint(w, 10, &c.GrantedIndex)
	wire.Int(w, 11, &c.GrantedStamp)
	wire.Bool(w, 12, &c.Overtaken)
}

// Wire is the form of SpentToken.
func (t *SpentToken) Wire(w *wire.Codec) {
	wire.Array(w, 1, t.Token[:])
	wire.Bool(w, 2, &t.Settled)
}

// Wire is the form of Branch.
func (s *Branch) Wire(w *wire.Codec) {
	wire.Text(w, 1, &s.Origin)
	wire.Uint(w, 2, &s.Epoch)
	wire.Uint(w, 3, &s.Seq)
	wire.Uint(w, 4, &s.Base)
	wire.Uint(w, 5, &s.At)
	wire.Bool(w, 6, &s.Pinned)
	wire.Int(w, 7, &s.Stamp)
	wire.Set(w, 8, &s.Must)
	wire.Set(w, 9, &s.Maybe)
	wire.Set(w, 10, &s.Resolved)
	wire.List(w, 11, &s.Data)
	wire.Bool(w, 12, &s.Absent)
}

// Wire is the form of ClaimRequest.
func (c *ClaimRequest) Wire(w *wire.Codec) {
	wire.Message(w, 1, &c.Key)
	wire.Array(w, 2, c.Token[:])
	wire.Text(w, 3, &c.Node)
	wire.Uint(w, 4, &c.BaseRev)
	wire.Uint(w, 5, &c.ConfigRev)
	wire.Set(w, 6, &c.Firing)
	wire.Set(w, 7, &c.Resolved)
	wire.Uint(w, 8, &c.Reason)
	wire.Int(w, 9, &c.MinGap)
}

// Wire is the form of Settlement.
func (s *Settlement) Wire(w *wire.Codec) {
	wire.Message(w, 1, &s.Key)
	wire.Array(w, 2, s.Token[:])
	wire.Text(w, 3, &s.Node)
	wire.Set(w, 4, &s.Firing)
	wire.Set(w, 5, &s.Resolved)
	wire.List(w, 6, &s.Data)
	wire.Message(w, 7, &s.Delivery)
}

// Wire is the form of Release.
func (l *Release) Wire(w *wire.Codec) {
	wire.Message(w, 1, &l.Key)
	wire.Array(w, 2, l.Token[:])
	wire.Text(w, 3, &l.Node)
	wire.Bool(w, 4, &l.Failed)
	wire.Int(w, 5, &l.NotBefore)
	wire.Message(w, 6, &l.Delivery)
	wire.Bool(w, 7, &l.Unsent)
}

// Wire is the form of Expiry.
func (x *Expiry) Wire(w *wire.Codec) {
	wire.Message(w, 1, &x.Key)
	wire.Array(w, 2, x.Token[:])
}

// Wire is the form of Grant.
func (g *Grant) Wire(w *wire.Codec) {
	wire.Uint(w, 1, &g.Denied)
	wire.Uint(w, 2, &g.Rev)
	wire.Uint(w, 3, &g.Index)
	wire.Int(w, 4, &g.RetryAfter)
}

// Wire is the form of Overlay.
func (o *Overlay) Wire(w *wire.Codec) {
	wire.Message(w, 1, &o.Key)
	wire.Text(w, 2, &o.Origin)
	wire.Uint(w, 3, &o.Epoch)
	wire.Uint(w, 4, &o.Seq)
	wire.Uint(w, 5, &o.BaseRev)
	wire.Uint(w, 6, &o.BaseGen)
	wire.Int(w, 7, &o.Stamp)
	wire.Set(w, 8, &o.Must)
	wire.Set(w, 9, &o.Maybe)
	wire.Set(w, 10, &o.Resolved)
	wire.List(w, 11, &o.Data)
	wire.Message(w, 12, &o.Delivery)
	wire.List(w, 13, &o.Earlier)
	wire.Uint(w, 14, &o.Doubt.Cause)
	wire.Set(w, 15, &o.Doubt.Alerts)
}

// Wire is the form of EarlierDelivery.
func (d *EarlierDelivery) Wire(w *wire.Codec) {
	wire.Uint(w, 1, &d.Epoch)
	wire.Uint(w, 2, &d.Seq)
	wire.Message(w, 3, &d.Delivery)
}

// Wire is the form of OverlayMark.
func (m *OverlayMark) Wire(w *wire.Codec) {
	wire.Text(w, 1, &m.Origin)
	wire.Uint(w, 2, &m.Epoch)
	wire.Uint(w, 3, &m.Seq)
}

// Wire is the form of Send.
func (s *Send) Wire(w *wire.Codec) {
	wire.Message(w, 1, &s.Key)
	wire.Array(w, 2, s.Token[:])
	wire.Uint(w, 3, &s.Phase)
	wire.Message(w, 4, &s.Settlement)
}

// Wire is the form of Silence.
func (s *Silence) Wire(w *wire.Codec) {
	wire.Text(w, 1, &s.ID)
	wire.Uint(w, 2, &s.Rev)
	wire.ListOf(w, 3, &s.MatcherSets, func(w *wire.Codec, set *[]Matcher) { wire.List(w, 1, set) })
	wire.Int(w, 4, &s.StartsAt)
	wire.Int(w, 5, &s.EndsAt)
	wire.Int(w, 6, &s.UpdatedAt)
	wire.Text(w, 7, &s.CreatedBy)
	wire.Text(w, 8, &s.Comment)
	wire.List(w, 9, &s.Annotations)
}

// Wire is the form of Matcher.
func (m *Matcher) Wire(w *wire.Codec) {
	wire.Uint(w, 1, &m.Type)
	wire.Text(w, 2, &m.Name)
	wire.Text(w, 3, &m.Value)
}

// Wire is the form of Pair.
func (p *Pair) Wire(w *wire.Codec) {
	wire.Text(w, 1, &p.Name)
	wire.Text(w, 2, &p.Value)
}

// Wire is the form of ConfigVersion.
func (c *ConfigVersion) Wire(w *wire.Codec) {
	wire.Uint(w, 1, &c.Rev)
	wire.Bytes(w, 2, &c.YAML)
	wire.List(w, 3, &c.Templates)
	wire.Text(w, 4, &c.Author)
	wire.Text(w, 5, &c.Comment)
	wire.Int(w, 6, &c.Stamp)
	wire.Array(w, 7, c.SHA256[:])
	wire.Array(w, 8, c.Token[:])
	wire.Bytes(w, 9, &c.Tocsin)
	wire.List(w, 10, &c.Teams)
	wire.Uint(w, 11, &c.MainRev)
	wire.Uint(w, 12, &c.TocsinRev)
}

// Wire is the form of ConfigFile.
func (t *ConfigFile) Wire(w *wire.Codec) {
	wire.Text(w, 1, &t.Name)
	wire.Bytes(w, 2, &t.Text)
}

// Wire is the form of Node.
func (n *Node) Wire(w *wire.Codec) {
	wire.Text(w, 1, &n.ID)
	wire.Text(w, 2, &n.Name)
	wire.Text(w, 3, &n.API)
	wire.Text(w, 4, &n.Raft)
	wire.Text(w, 5, &n.Gossip)
	wire.Text(w, 6, &n.Version)
	wire.Uint(w, 7, &n.Commands)
}

// Wire is the form of Record.
func (r *Record) Wire(w *wire.Codec) {
	wire.Uint(w, 1, &r.Kind)
	wire.Text(w, 2, &r.Name)
	wire.Uint(w, 3, &r.Rev)
	wire.Int(w, 4, &r.Stamp)
	wire.Bytes(w, 5, &r.Body)
}

// Wire is the form of Ack.
func (a *Ack) Wire(w *wire.Codec) {
	wire.Text(w, 1, &a.ID)
	wire.Text(w, 2, &a.By)
	wire.Text(w, 3, &a.Comment)
	wire.Int(w, 4, &a.At)
	wire.Int(w, 5, &a.Until)
	wire.Set(w, 6, &a.Alerts)
	wire.Int(w, 7, &a.Newest)
	wire.Text(w, 8, &a.Team)
}

// Wire is the form of Note.
func (n *Note) Wire(w *wire.Codec) {
	wire.Text(w, 1, &n.ID)
	wire.Text(w, 2, &n.By)
	wire.Text(w, 3, &n.Text)
	wire.Int(w, 4, &n.At)
	wire.ListOf(w, 5, &n.Groups, func(w *wire.Codec, id *string) { wire.Text(w, 1, id) })
	wire.Text(w, 6, &n.About)
	wire.Text(w, 7, &n.Team)
}

// Wire is the form of Actor.
func (a *Actor) Wire(w *wire.Codec) {
	wire.Text(w, 1, &a.Name)
	wire.Text(w, 2, &a.Address)
}

// Wire is the form of AuditRow.
func (a *AuditRow) Wire(w *wire.Codec) {
	wire.Uint(w, 1, &a.Seq)
	wire.Uint(w, 2, &a.Index)
	wire.Int(w, 3, &a.Stamp)
	wire.Array(w, 4, a.Token[:])
	wire.Message(w, 5, &a.Who)
	wire.Text(w, 6, &a.Node)
	wire.Text(w, 7, &a.Action)
	wire.Text(w, 8, &a.Target)
	wire.Text(w, 9, &a.Outcome)
	wire.Text(w, 10, &a.Detail)
}
