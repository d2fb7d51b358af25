package ui

import (
	"context"
	"fmt"
	"strconv"
	"strings"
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
	// From and To are the compared versions. From is 0 if To is the oldest version.
	From, To uint64
	Lines    []diffLine
	Secrets  []string
	// Equivalent is set if the comparison found no differences.
	Equivalent bool
}

type versionRow struct {
	Rev              uint64
	Comment, Author  string
	At               time.Time
	Selected, Active bool
}

// diffLine is a line of a diff. Class is "add", "del", "gap" or empty.
type diffLine struct{ Class, Text string }

// Limits of the configuration view.
const (
	maxVersions = 50
	maxDiff     = 2000
)

func (u *UI) getConfig(c echo.Context) error {
	versions, err := u.svc.Versions.History(maxVersions)
	if err != nil {
		return fmt.Errorf("read the versions of the configuration: %w", err)
	}
	b := configBody{}
	if active := u.svc.Versions.Active(); active != nil {
		b.Active = active.Rev
	}
	b.To = b.Active
	if rev, err := strconv.ParseUint(c.QueryParam("version"), 10, 64); err == nil {
		b.To = rev
	}
	for i, v := range versions {
		b.Versions = append(b.Versions, versionRow{
			Rev: v.Rev, Comment: clip(v.Comment), Author: clip(v.Author), At: v.Stamp.Time(), Selected: v.Rev == b.To, Active: v.Rev == b.Active,
		})
		if v.Rev == b.To && i+1 < len(versions) {
			b.From = versions[i+1].Rev
		}
	}
	if rev, err := strconv.ParseUint(c.QueryParam("from"), 10, 64); err == nil {
		b.From = rev
	}
	if err := u.addDiff(c.Request().Context(), &b); err != nil {
		return err
	}
	return u.show(c, "config", frame{Title: "Configuration", Tab: "Configuration", Live: true, Body: b})
}

// addDiff fills in the diff between b.From and b.To. Secrets are masked.
func (u *UI) addDiff(ctx context.Context, b *configBody) error {
	to, err := u.version(b.To)
	if to == nil || err != nil {
		return err
	}
	from, err := u.version(b.From)
	if err != nil {
		return err
	}
	d, err := config.Compare(access.VisibleVersion(ctx, from), access.VisibleVersion(ctx, to))
	if err != nil {
		return fmt.Errorf("compare version %d with %d: %w", b.From, b.To, err)
	}
	b.Secrets, b.Equivalent = d.Secrets, d.Empty()
	for line := range strings.Lines(d.Text) {
		if len(b.Lines) == maxDiff {
			b.Lines = append(b.Lines, diffLine{"gap", "Truncated. Run `tocsin config diff` for the rest."})
			break
		}
		if strings.HasSuffix(line, "/dev/null\n") {
			continue
		}
		b.Lines = append(b.Lines, parseDiffLine(strings.TrimRight(line, "\n")))
	}
	return nil
}

func parseDiffLine(line string) diffLine {
	switch {
	case strings.HasPrefix(line, "+++"), strings.HasPrefix(line, "---"), strings.HasPrefix(line, "@@"):
		return diffLine{"gap", clip(line)}
	case strings.HasPrefix(line, "+"):
		return diffLine{"add", clip(line[1:])}
	case strings.HasPrefix(line, "-"):
		return diffLine{"del", clip(line[1:])}
	default:
		return diffLine{"", clip(strings.TrimPrefix(line, " "))}
	}
}

// version returns the given version, or nil if it is not retained.
func (u *UI) version(rev uint64) (*model.ConfigVersion, error) {
	if rev == 0 {
		return nil, nil
	}
	v, _, err := u.svc.Versions.Version(rev)
	if err != nil {
		return nil, fmt.Errorf("read version %d of the configuration: %w", rev, err)
	}
	return v, nil
}
