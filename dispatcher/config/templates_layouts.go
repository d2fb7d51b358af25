package config

import (
	"maps"
	"slices"
	"strings"
	"text/template/parse"

	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/notify/render"
)

// addLayouts adds Tocsin's templates under their own names, so that any configuration can call
// them.
func (t *templates) addLayouts() error {
	layouts, err := render.Layouts()
	if err != nil {
		return err
	}
	for _, d := range layouts {
		if _, err := t.text.AddParseTree(d.Name(), d.Tree); err != nil {
			return err
		}
	}
	t.builtin = make(map[string]*parse.Tree)
	for _, d := range t.text.Templates() {
		t.builtin[d.Name()] = d.Tree
	}
	return nil
}

// useLayouts replaces Alertmanager's default templates with Tocsin's. It must run after the template
// files were added. It keeps a default that a file has changed, directly or through a template that
// the default calls, such as __subject.
func (t *templates) useLayouts() error {
	t.replaced = make(map[string]bool)
	for layout := range t.builtin {
		if name, ok := strings.CutPrefix(layout, render.LayoutPrefix); ok && t.builtin[name] != nil && t.isUnchanged(name) {
			t.replaced[name] = true
		}
	}
	for name := range t.replaced {
		if _, err := t.text.AddParseTree(name, t.text.Lookup(render.LayoutPrefix+name).Tree); err != nil {
			return err
		}
	}
	return nil
}

// isUnchanged reports whether no file has redefined a built-in template, or any template that it
// calls. It terminates because the built-in templates are not recursive.
func (t *templates) isUnchanged(name string) bool {
	d := t.text.Lookup(name)
	return d != nil && d.Tree == t.builtin[name] && !slices.ContainsFunc(callsOf(d), func(c call) bool { return !t.isUnchanged(c.name) })
}

// IsReplaced implements render.Templates.
func (t *templates) IsReplaced(name string) bool { return t.replaced[name] }

// findSummaryUsers records the templates that use a notification's summary, directly or through
// other templates. It must run after the last change to the set.
func (t *templates) findSummaryUsers() {
	callers := make(map[string][]string)
	users := make(map[string]bool)
	var add func(name string)
	add = func(name string) {
		if !users[name] {
			users[name] = true
			for _, caller := range callers[name] {
				add(caller)
			}
		}
	}
	all := t.text.Templates()
	for _, d := range all {
		for _, c := range callsOf(d) {
			callers[c.name] = append(callers[c.name], d.Name())
		}
	}
	for _, d := range all {
		switch {
		case d.Tree == nil:
		case d.Tree == t.builtin[d.Name()]: // printing these would slow down every load
			if strings.HasPrefix(d.Name(), render.LayoutPrefix) {
				add(d.Name())
			}
		case notify.MentionsSummary(d.Root.String()):
			add(d.Name())
		}
	}
	t.summaryUsers = slices.Collect(maps.Keys(users))
}

// UsesSummary implements render.Templates. It searches the texts instead of parsing them, because a
// false positive only wastes a summary.
func (t *templates) UsesSummary(conf any) (uses bool) {
	eachText(conf, func(text string) {
		if uses || !strings.Contains(text, "{{") {
			return
		}
		isMentioned := func(name string) bool { return strings.Contains(text, name) }
		uses = notify.MentionsSummary(text) || slices.ContainsFunc(t.summaryUsers, isMentioned)
	})
	return uses
}
