package ui

import (
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/labstack/echo/v4"
)

// topicPath matches the only views that are not in the UI's own directory.
var topicPath = regexp.MustCompile(`^docs/[\w-]+$`)

// referringView returns the relative URL of the view whose link the user has followed, or "". It reads
// the path from the end, because a proxy may add a prefix.
func referringView(c echo.Context) string {
	from, err := url.Parse(c.Request().Referer())
	if err != nil || from.Path == "" {
		return ""
	}
	parts := strings.Split(from.Path, "/")
	view, route := parts[len(parts)-1], parts[len(parts)-1]
	if topic := strings.Join(parts[max(0, len(parts)-2):], "/"); topicPath.MatchString(topic) {
		view, route = topic, "docs"
	}
	directory := c.Path()[:strings.LastIndexByte(c.Path(), '/')+1]
	isView := slices.ContainsFunc(c.Echo().Routes(), func(r *echo.Route) bool {
		return r.Method == c.Request().Method && r.Path == directory+route
	})
	if !isView || strings.HasPrefix(view, "sign-in") {
		return ""
	}
	return strings.TrimSuffix(view+"?"+from.RawQuery, "?")
}
