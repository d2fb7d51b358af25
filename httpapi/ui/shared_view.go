package ui

import (
	"context"
	"fmt"

	"github.com/labstack/echo/v4"

	"tocsin/httpapi/access"
)

// sharedView is a view that open browsers poll, and that they share through the pageCache.
type sharedView struct {
	template string
	// query encodes all parameters that build reads.
	query string
	// isSearch is set if the view evaluates a user's matchers, which can take very long.
	isSearch bool
	// build must read nothing about the caller that an audience lacks. The browser applies its own time zone, and
	// the user's name and the tokens of forms are filled in for each response.
	build func(context.Context, *viewBuilder) frame
}

// audience holds everything about a caller that a shared page depends on.
type audience struct {
	teams                       string
	isOperator, mayAct, mayTest bool
	isSignedIn, maySignOut      bool
}

func (u *UI) audienceOf(ctx context.Context) audience {
	_, mayAct := callerAt(ctx, onCallPolicy)
	return audience{
		teams:      u.ownTeams(ctx),
		isOperator: access.May(ctx, access.Operator),
		mayAct:     mayAct,
		mayTest:    access.MayCall(ctx, receiverTestPolicy),
		isSignedIn: access.SignedIn(access.Actor(ctx)) != "",
		maySignOut: access.CanSignOut(ctx),
	}
}

// showShared writes a view as the response. A user who has just acted gets a page of their own, with the toast.
func (u *UI) showShared(c echo.Context, v sharedView) error {
	ctx := c.Request().Context()
	if toast := takeToast(c); toast != nil {
		f := v.build(ctx, u.newBuilder(ctx))
		f.Toast = toast
		return u.show(c, v.template, f)
	}
	page, err := u.sharedPage(ctx, v)
	if err != nil {
		return err
	}
	return writePage(c, page.frame.Status, page.withUser(describeUser(access.Actor(ctx))))
}

// sharedFrame returns what the shared page of a view was rendered from. The caller must not modify its body.
func (u *UI) sharedFrame(ctx context.Context, v sharedView) (frame, error) {
	page, err := u.sharedPage(ctx, v)
	if err != nil {
		return frame{}, err
	}
	return page.frame, nil
}

// sharedPage returns the page of a view for the caller's audience.
func (u *UI) sharedPage(ctx context.Context, v sharedView) (*renderedPage, error) {
	if !v.isSearch {
		ctx = context.WithoutCancel(ctx) // other callers may be waiting for this page
	}
	status := u.svc.Status()
	clusterState := fmt.Sprint(clusterHealth(&status), status.Cluster.Quorum.Held, status.Node.Failing, otherNodes(&status))
	key := pageKey{v.template, v.query, u.audienceOf(ctx)}
	return u.cache.page(key, clusterState, u.currentSnapshot, func(snap *snapshot) (*renderedPage, error) {
		f := v.build(ctx, u.builderFor(ctx, snap))
		f.User = userPlaceholder
		page, err := u.render(ctx, v.template, f)
		if err != nil {
			return nil, err
		}
		if err := ctx.Err(); err != nil {
			return nil, err // the search has stopped with its request, so the page may lack alerts
		}
		page.frame = f
		return page, nil
	})
}
