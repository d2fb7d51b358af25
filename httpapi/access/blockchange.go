package access

import (
	"cmp"
	"context"
	"slices"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// DescribeChange returns a sentence for each way in which replacing one access block with another
// opens the API or rejects alerts. Either block may be nil. The stored policy in records applies
// where a block has no setting.
func DescribeChange(records Records, before, after *config.Access) []string {
	stored, _ := decodePolicy(records.Record(model.RecordPolicy, policyName)) // the Store logs the error, and uses the same fallback
	old, next := configured{Access: *cmp.Or(before, &config.Access{})}, configured{Access: *cmp.Or(after, &config.Access{})}
	from, to := old.override(stored), next.override(stored)

	var effects []string
	if !from.Anonymous.Allows(to.Anonymous) {
		effects = append(effects, "This change opens the API: anonymous requests get the role "+to.Anonymous.String()+" instead of "+from.Anonymous.String())
	}
	if from.LoopbackOff && !to.LoopbackOff {
		effects = append(effects, "This change opens the API: requests from localhost get the role admin")
	}
	if to.Anonymous.Allows(Ingest) {
		return effects // alerts are accepted even with an unknown token
	}
	if from.Anonymous.Allows(Ingest) {
		effects = append(effects, "This change rejects the alerts of any Prometheus that sends no credentials")
	}
	for _, t := range old.Tokens {
		replaces := func(n config.AccessToken) bool {
			return (n.Name == t.Name || n.SecretFile == t.SecretFile) && roleNamed(n.Role).Allows(Ingest)
		}
		if roleNamed(t.Role) == Ingest && !slices.ContainsFunc(next.Tokens, replaces) {
			effects = append(effects, "This change rejects the alerts of any Prometheus that uses the token "+t.Name)
		}
	}
	return effects
}

// DescribeFileChange is like DescribeChange for two texts of tocsin.yml, and uses the current stored
// policy. It fails if an access block is invalid.
func (s *Store) DescribeFileChange(ctx context.Context, before, after []byte) ([]string, error) {
	old, err := config.ParseAccess(ctx, before, s.baseDir)
	if err != nil {
		return nil, err
	}
	next, err := config.ParseAccess(ctx, after, s.baseDir)
	if err != nil {
		return nil, err
	}
	return DescribeChange(s.records(), old, next), nil
}

// HasBlock reports whether tocsin.yml defines tokens or the role of anonymous requests.
func (s *Store) HasBlock() bool {
	c := s.current().configured
	return c.Anonymous != "" || len(c.Tokens) > 0
}
