package rollout

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
	"tocsin/fsm/wire"
)

// proposedFile is the file name that problems refer to if the version was not read from this node's disk.
const proposedFile = config.MainFile

// Check returns the problems for which this node refuses v. A broken receiver or template is one, unless it is broken
// in the active version too. A rollback may have broken templates, because that version has run before.
func (m *Manager) Check(ctx context.Context, v *model.ConfigVersion, source model.ConfigSource) config.Problems {
	purpose := config.ForRestore
	if source == model.SourceEdit {
		purpose = config.ForApply
	} else if problems := m.checkKeptTeams(ctx, v); len(problems) > 0 {
		return problems
	}
	if problems := m.opts.Candidate.check(ctx, v, m.checkOptions(purpose)).Problems; len(problems) > 0 {
		return problems
	}
	return m.checkTeamTokens(v)
}

// checkKeptTeams returns the new problems of the teams' files, which a rollback leaves as they are. Those files may
// never have run with the templates of the earlier version, so they are checked as strictly as an edit.
func (m *Manager) checkKeptTeams(ctx context.Context, v *model.ConfigVersion) config.Problems {
	active := m.active()
	if active == nil || len(v.Teams) == 0 {
		return nil
	}
	return slices.DeleteFunc(config.Examine(ctx, proposedFile, v, m.checkOptions(config.ForApply)).Problems, func(p config.Problem) bool {
		return !slices.ContainsFunc(v.Teams, func(f model.ConfigFile) bool {
			return p.File == config.TeamFile(f.Name) && slices.ContainsFunc(active.Teams, f.Equal)
		})
	})
}

// CheckOnAllVoters returns a *config.InvalidError if this node or another reachable voter cannot load v, and the errors
// of [CheckAccess]. It is for callers that themselves propose a version from a backup or from another cluster, so it
// accepts broken templates. A restore is urgent, so v may also remove a team that has API tokens.
func (m *Manager) CheckOnAllVoters(ctx context.Context, v *model.ConfigVersion, source model.ConfigSource) error {
	if problems := m.opts.Candidate.check(ctx, v, m.checkOptions(config.ForRestore)).Problems; len(problems) > 0 {
		return &config.InvalidError{Problems: problems}
	}
	if err := CheckAccess(ctx, m.active(), v, source); err != nil {
		return err
	}
	return m.checkOnVoters(ctx, v)
}

// checkOnVoters returns the objection of the first other voter that cannot load v, if any.
func (m *Manager) checkOnVoters(ctx context.Context, v *model.ConfigVersion) error {
	if objections := m.Objections(ctx, v); len(objections) > 0 {
		return &objections[0]
	}
	return nil
}

// Objections asks the other voters to check v, and returns an error for each that cannot load it.
// An unreachable voter does not object, because a dead node must not block a change.
func (m *Manager) Objections(ctx context.Context, v *model.ConfigVersion) []config.InvalidError {
	var out []config.InvalidError
	for _, o := range m.opts.Cluster.AskVoters(ctx, wire.Encode(voteRequest{Version: *v, AtStart: isAtStart(ctx)})) {
		out = append(out, decodeObjection(o))
	}
	return out
}

// votedProblem is one problem in the response of Vote.
type votedProblem struct {
	config.Problem
	// LacksFile is set if the voter cannot read a secret or a certificate.
	LacksFile bool `json:"lacks_file,omitempty"`
}

// decodeObjection turns a voter's response into an error.
func decodeObjection(o model.Objection) config.InvalidError {
	var problems []votedProblem
	err := o.Err
	if err == nil {
		err = json.Unmarshal(o.Reason, &problems)
	}
	if err != nil {
		return config.InvalidError{Node: o.Node, Problems: config.Problems{{File: proposedFile, Message: err.Error()}}}
	}
	invalid := config.InvalidError{Node: o.Node, LacksOnlyFiles: true}
	for _, p := range problems {
		if strings.HasPrefix(p.Message, config.UnknownKeyPrefix) { // this node knows the key, so the voter is older
			problem, _, _ := strings.Cut(p.Message, ";")
			p.Message = problem + "; upgrade node " + o.Node + " first"
		}
		invalid.Problems = append(invalid.Problems, p.Problem)
		invalid.LacksOnlyFiles = invalid.LacksOnlyFiles && p.LacksFile
	}
	return invalid
}

// voteRequest is the request that Vote handles.
type voteRequest struct {
	Version model.ConfigVersion `cbor:"1,keyasint"`
	// AtStart is set if the proposing node has just started with these files. The voter then accepts a missing secret
	// file, because in a rolling update it may get that file only when it restarts too.
	AtStart bool `cbor:"2,keyasint,omitempty"`
}

// Vote checks a version that another node is about to propose. It returns the encoded problems that prevent this node
// from loading it, or nil if there are none. Its only effect is that candidate keeps the compiled version. Templates
// are the same on every node, so only the proposing node checks whether they are broken.
func Vote(ctx context.Context, load config.Options, candidate *Candidate, request []byte) (objection []byte, err error) {
	var r voteRequest
	if err := wire.Decode(request, &r); err != nil {
		return nil, errors.New("cannot decode the proposed configuration; check that all nodes run the same release")
	}
	purpose := config.ForRestore
	if r.AtStart {
		purpose = config.ForStart
	}
	var problems []votedProblem
	for _, p := range candidate.check(ctx, &r.Version, checkOptions(load, purpose)).Problems {
		problems = append(problems, votedProblem{Problem: p, LacksFile: p.UnreadableFile != ""})
	}
	if len(problems) == 0 {
		return nil, nil
	}
	return json.Marshal(problems)
}

// checkLostTemplates rejects v if one of its template patterns matches files in the active version but none in v. That
// usually means that the main file was copied without its template directory. It accepts v if the templates were
// deleted on this node. So that rollbacks work, it also accepts the files of an earlier version, whatever the teams'
// files.
func (m *Manager) checkLostTemplates(v *model.ConfigVersion) error {
	lost := config.LostTemplates(proposedFile, m.opts.Load.BaseDir, v, m.active())
	if len(lost) == 0 {
		return nil
	}
	history, err := m.History(0)
	if err != nil {
		return err
	}
	hasSameFiles := func(old *model.ConfigVersion) bool {
		files := *old
		files.Teams = v.Teams
		return files.Sum() == v.Sum()
	}
	if slices.ContainsFunc(history, hasSameFiles) {
		return nil
	}
	return &config.InvalidError{Problems: lost}
}

// checkOptions returns the options for checking a version, and the files that it refers to, on this node.
func checkOptions(load config.Options, purpose config.Purpose) config.Options {
	load.NeedFiles = true
	load.Purpose = purpose
	return load
}

// checkOptions adds the active version to the function's result, so that a check can tell which problems are new.
func (m *Manager) checkOptions(purpose config.Purpose) config.Options {
	load := checkOptions(m.opts.Load, purpose)
	load.Active = m.Active
	return load
}
