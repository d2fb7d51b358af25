package access_test

import (
	"slices"
	"strings"
	"testing"

	"tocsin/dispatcher/config"
	"tocsin/httpapi/access"
)

func TestDescribeChange(t *testing.T) {
	const closed = "anonymous: none, tokens: [{name: prom, role: ingest, secret_file: p}, {name: ci, role: operator, secret_file: c}]"
	parse := func(block string) *config.Access {
		if block == "" {
			return nil
		}
		a, err := config.ParseAccess(t.Context(), []byte("access: {"+block+"}"), "/")
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	for _, c := range []struct {
		before, after string
		want          []string
	}{
		{"", "", nil},
		{closed, closed, nil},
		{closed, "", []string{"role operator instead of none"}},
		{"", "anonymous: ingest", nil},
		{"anonymous: ingest", "anonymous: viewer", []string{"role viewer instead of ingest", "sends no credentials"}},
		{"", closed, []string{"sends no credentials"}},
		{closed, "anonymous: none", []string{"uses the token prom"}},
		{closed, strings.Replace(closed, "ingest", "viewer", 1), []string{"uses the token prom"}},
		{closed, strings.Replace(closed, "prom", "renamed", 1), nil},
	} {
		if got := access.DescribeChange(parse(c.before), parse(c.after)); !slices.EqualFunc(got, c.want, strings.HasSuffix) {
			t.Errorf("from {%s} to {%s}: got %q, want %q", c.before, c.after, got, c.want)
		}
	}
}
