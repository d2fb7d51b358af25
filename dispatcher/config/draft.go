package config

import (
	"bytes"
	"context"

	"tocsin/fsm/model"
)

// Draft is a version that was read in order to be examined. It keeps the main file parsed in between, which
// saves a tenth of the time. It is not safe for concurrent use.
type Draft struct {
	// Version may be changed before Examine.
	Version *model.ConfigVersion

	// main is nil once it has been used.
	main *syntaxTrees
}

// BundleDraft is like [Paths.BundleStorable], but returns a Draft.
func (p Paths) BundleDraft() (*Draft, error) {
	var draft Draft
	var err error
	draft.Version, err = p.bundle(readStorable, func(text []byte) []string {
		draft.main = parseTrees(text)
		if d, _ := draft.main.resolve(MainFile, mainLimits); d != nil {
			return globsOf(d.root)
		}
		return nil
	}, nil)
	if err != nil {
		return nil, err
	}
	return &draft, nil
}

// Examine is like the function [Examine], with the name MainFile.
func (d *Draft) Examine(ctx context.Context, o Options) Examination {
	main := d.main
	d.main = nil
	if main == nil || !bytes.Equal(main.text, d.Version.YAML) {
		return Examine(ctx, MainFile, d.Version, o)
	}
	return examine(ctx, MainFile, d.Version, o, func() *syntaxTrees { return main })
}
