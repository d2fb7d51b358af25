package access

import (
	"cmp"
	"context"
	"slices"

	"tocsin/dispatcher/config"
)

// DescribeChange returns a sentence for each way in which replacing one access block with another
// opens the API or rejects alerts. Either block may be nil.
func DescribeChange(before, after *config.Access) []string {
	old := configured{Access: *cmp.Or(before, &config.Access{})}
	next := configured{Access: *cmp.Or(after, &config.Access{})}
	from, to := old.anonymousRole(), next.anonymousRole()

	var effects []string
	if !from.Allows(to) {
		effects = append(effects, "This change opens the API: anonymous requests get the role "+to.String()+" instead of "+from.String())
	}
	if to.Allows(Ingest) {
		return effects // alerts are accepted even with an unknown token
	}
	if from.Allows(Ingest) {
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

// DescribeFileChange is like DescribeChange for two texts of tocsin.yml. It fails if an access
// block is invalid.
func (s *Store) DescribeFileChange(ctx context.Context, before, after []byte) ([]string, error) {
	old, err := config.ParseAccess(ctx, before, s.baseDir)
	if err != nil {
		return nil, err
	}
	next, err := config.ParseAccess(ctx, after, s.baseDir)
	if err != nil {
		return nil, err
	}
	return DescribeChange(old, next), nil
}
