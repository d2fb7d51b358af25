package accesstest

import (
	"context"
	"time"

	"tocsin/httpapi/access"
)

// WithRole returns a copy of ctx whose caller has a token with the role. With access.None, it
// returns ctx unchanged.
func WithRole(ctx context.Context, role access.Role) context.Context {
	if role == access.None {
		return ctx
	}
	records := new(Records)
	store := access.NewStore(access.StoreOptions{Records: func() access.Records { return records }, Writer: records, Now: time.Now})
	_, secret, err := store.Create(ctx, access.TokenSpec{Name: "test", Role: role})
	if err == nil {
		ctx, err = store.Authorize(ctx, secret, role, nil)
	}
	if err != nil {
		panic("BUG: " + err.Error())
	}
	return ctx
}
