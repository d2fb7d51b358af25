package access_test

import (
	"slices"
	"strings"
	"testing"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/access/accesstest"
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
		{"loopback: false", "", []string{"localhost get the role admin"}},
		{"", "anonymous: ingest, loopback: false", nil},
		{"anonymous: ingest", "anonymous: viewer", []string{"role viewer instead of ingest", "sends no credentials"}},
		{"", closed, []string{"sends no credentials"}},
		{closed, "anonymous: none", []string{"uses the token prom"}},
		{closed, strings.Replace(closed, "ingest", "viewer", 1), []string{"uses the token prom"}},
		{closed, strings.Replace(closed, "prom", "renamed", 1), nil},
	} {
		if got := access.DescribeChange(new(accesstest.Records), parse(c.before), parse(c.after)); !slices.EqualFunc(got, c.want, strings.HasSuffix) {
			t.Errorf("from {%s} to {%s}: got %q, want %q", c.before, c.after, got, c.want)
		}
	}
}

// Removing the block opens nothing if the stored policy is as strict.
func TestDescribeChangeUsesStoredPolicy(t *testing.T) {
	records := new(accesstest.Records)
	policy := model.Record{Kind: model.RecordPolicy, Name: model.AccessPolicyRecord, Body: []byte(`{"anonymous":"none"}`)}
	if err := records.PutRecord(t.Context(), model.Actor{}, policy, model.AuditNote{}); err != nil {
		t.Fatal(err)
	}
	if got := access.DescribeChange(records, &config.Access{Anonymous: "none"}, nil); got != nil {
		t.Errorf("got %q, want no effects", got)
	}
}
