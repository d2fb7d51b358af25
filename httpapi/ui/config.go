package ui

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// configBody holds the data for config.html.
type configBody struct {
	Active   uint64
	Versions []versionRow
	// HasOlder is set if Versions lacks the oldest ones.
	HasOlder bool
	// From and To are the compared versions. From is 0 if the view shows the whole files of To.
	From, To uint64
	// IsCompared is set if the user chose From. LacksPrevious is set if the version before To is not retained.
	IsCompared, LacksPrevious bool
	// Missing is the chosen version that is not retained, or empty.
	Missing string
	Lines   []diffLine
	// MoreLines counts the lines that are left out.
	MoreLines int
	// AllURL leads to the same view with all versions and lines.
	AllURL  string
	Secrets []string
	// Equivalent is set if the comparison found no differences.
	Equivalent bool
}

type versionRow struct {
	Rev              uint64
	Comment, Author  string
	At               time.Time
	Selected, Active bool
}

// Limits of the configuration view, unless the user asks for all.
const (
	maxVersions = 50
	maxDiff     = 2000
)

func (u *UI) getConfig(c echo.Context) error {
	query := maps.Clone(c.QueryParams())
	listed, shownLines := maxVersions, maxDiff
	if query.Has("all") {
		listed, shownLines = math.MaxInt32, math.MaxInt32
	}
	versions, err := u.svc.Versions.History(listed + 1)
	if err != nil {
		return fmt.Errorf("read the versions of the configuration: %w", err)
	}
	query.Set("all", "1")
	b := configBody{Active: model.RevOf(u.svc.Versions.Active()), HasOlder: len(versions) > listed, AllURL: "config?" + query.Encode()}
	if err := u.addLines(c.Request().Context(), &b, query); err != nil {
		return err
	}
	b.Lines, b.MoreLines = b.Lines[:min(len(b.Lines), shownLines)], max(0, len(b.Lines)-shownLines)
	for _, v := range versions[:min(len(versions), listed)] {
		b.Versions = append(b.Versions, versionRow{
			Rev: v.Rev, Comment: clip(v.Comment), Author: clip(v.Author), At: v.Stamp.Time(), Selected: v.Rev == b.To, Active: v.Rev == b.Active,
		})
	}
	f := frame{Title: "Configuration", Tab: "Configuration", Live: true, Body: b}
	if b.Missing != "" {
		f.Status = http.StatusNotFound
	}
	return u.show(c, "config", f)
}

// addLines fills in the diff or the files that the query selects. Secrets are masked.
func (u *UI) addLines(ctx context.Context, b *configBody, query url.Values) error {
	to, err := u.version(cmp.Or(query.Get("version"), strconv.FormatUint(b.Active, 10)))
	if to == nil || err != nil {
		b.Missing = clip(query.Get("version"))
		return err
	}
	b.To, b.IsCompared = to.Rev, query.Get("from") != ""
	var from *model.ConfigVersion
	if !query.Has("files") {
		if from, err = u.version(cmp.Or(query.Get("from"), strconv.FormatUint(to.Rev-1, 10))); err != nil {
			return err
		}
		b.LacksPrevious = from == nil && to.Rev > 1
	}
	switch {
	case from == nil && b.IsCompared:
		b.To, b.Missing = 0, clip(query.Get("from"))
	case from == nil:
		files, err := config.MaskedFiles(access.VisibleVersion(ctx, to))
		if err != nil {
			return fmt.Errorf("mask version %d: %w", to.Rev, err)
		}
		b.Lines = fileLines(files)
	default:
		d, err := config.Compare(access.VisibleVersion(ctx, from), access.VisibleVersion(ctx, to))
		if err != nil {
			return fmt.Errorf("compare version %d with %d: %w", from.Rev, to.Rev, err)
		}
		b.From = from.Rev
		b.Lines = parseDiff(d.Text)
		b.Secrets = d.Secrets
		b.Equivalent = d.Empty()
	}
	return nil
}

// version returns the version with the given number, or nil if it is not retained.
func (u *UI) version(number string) (*model.ConfigVersion, error) {
	rev, _ := strconv.ParseUint(number, 10, 64)
	if rev == 0 {
		return nil, nil
	}
	v, _, err := u.svc.Versions.Version(rev)
	if err != nil {
		return nil, fmt.Errorf("read version %d of the configuration: %w", rev, err)
	}
	return v, nil
}
