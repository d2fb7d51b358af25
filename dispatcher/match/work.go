package match

import (
	"errors"
	"fmt"
	"math/bits"
	"regexp"
	"regexp/syntax"
)

// ErrCostly indicates that regular expressions would take too long to compile or match.
var ErrCostly = errors.New("regular expression is too costly to match")

// MaxWork is the largest Work that is accepted. It allows an alternation of 10,000 host names, and
// takes at most a few milliseconds per alert.
const MaxWork = 500_000

// Work is an upper bound on the steps needed to match regular expressions against any value of 64
// characters. Each character of an expression counts once for every position in the value at which
// a match can reach it. Alternations of literals are therefore cheap, and nested repetitions
// expensive. The zero value means no expressions.
type Work int

// Add adds the work of an expression, or the equivalent of its CompileCost if that is more. It
// returns a syntax error if the expression is invalid, or an error that wraps ErrCostly if the total
// exceeds MaxWork. It checks the CompileCost before it parses the expression.
func (w *Work) Add(expression string) error {
	anchored := anchor(expression)
	least := *w + Work((CompileCost(anchored)+costPerWork-1)/costPerWork)
	if least > MaxWork {
		*w = least
		return fmt.Errorf(`%w: %.40q: split long lists, and use fewer counted repetitions, optional parts, `+
			`nested groups, Unicode classes such as \pL, or wide ranges after (?i)`, ErrCostly, expression)
	}
	re, err := syntax.Parse(expression, syntax.Perl)
	if err != nil {
		// Alertmanager compiles only the anchored form, in which even "a)(b" is valid.
		re, _ = syntax.Parse(anchored, syntax.Perl)
	}
	if re != nil {
		w.walk(re, 1)
	}
	*w = max(*w, least)
	if *w > MaxWork {
		return fmt.Errorf("%w: %.40q: write .* in place of counted repetitions such as .{0,1000}, or split long lists", ErrCostly, expression)
	}
	return err
}

// CompileRegexp compiles an expression that is anchored at both ends. It returns the same errors as
// Work.Add.
func CompileRegexp(expression string) (*regexp.Regexp, error) {
	expression = anchor(expression)
	if err := new(Work).Add(expression); err != nil {
		return nil, err
	}
	return regexp.Compile(expression)
}

func isCostly(err error) bool { return errors.Is(err, ErrCostly) }

// positions is a bit set of offsets in a label value, modulo 64. It describes where in the value a
// match can be when it reaches some point of the expression. After "ab?", for example, it can be at
// offset 1 or 2.
type positions uint64

const anywhere = ^positions(0)

func (p positions) count() Work               { return Work(bits.OnesCount64(uint64(p))) }
func (p positions) after(runes int) positions { return positions(bits.RotateLeft64(uint64(p), runes)) }

// walk adds the work of re for matches that start at the given positions. It returns the positions
// at which those matches can end.
func (w *Work) walk(re *syntax.Regexp, from positions) positions {
	if *w > MaxWork {
		return from
	}
	*w += from.count()
	switch re.Op {
	case syntax.OpLiteral:
		*w += min(from.count()*Work(len(re.Rune)), anywhere.count()*overlap(re.Rune))
		return from.after(len(re.Rune))
	case syntax.OpCharClass, syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		*w += Work(len(re.Rune) / 16) // a class such as \pL takes kilobytes
		return from.after(1)
	case syntax.OpCapture:
		return w.walk(re.Sub[0], from)
	case syntax.OpConcat:
		for _, sub := range re.Sub {
			from = w.walk(sub, from)
		}
		return from
	case syntax.OpAlternate:
		var ends positions
		for _, sub := range re.Sub {
			ends |= w.walk(sub, from)
		}
		return ends
	case syntax.OpQuest:
		return from | w.walk(re.Sub[0], from)
	case syntax.OpStar, syntax.OpPlus:
		w.walk(re.Sub[0], anywhere)
		return anywhere
	case syntax.OpRepeat:
		return w.repeat(re, from)
	default: // empty-width assertions
		return from
	}
}

func (w *Work) repeat(re *syntax.Regexp, from positions) positions {
	var ends positions
	if re.Min == 0 {
		ends = from
	}
	for i := 1; i <= max(re.Min, re.Max) && *w <= MaxWork; i++ {
		from = w.walk(re.Sub[0], from)
		if i >= re.Min {
			ends |= from
		}
	}
	if re.Max < 0 {
		w.walk(re.Sub[0], anywhere)
		return anywhere
	}
	return ends
}

// overlap returns how many partial matches of a literal can be in progress at one position in a
// value. It is 1 for most words, and 4 for "aaaa".
func overlap(text []rune) Work {
	// border[i] is the length of the longest proper prefix of text[:i+1] that is also its suffix.
	// depth[i] is the number of such prefixes, plus one for text[:i+1] itself.
	border, depth := make([]int, len(text)), make([]Work, len(text))
	deepest := Work(0)
	for i := range text {
		b := 0
		if i > 0 {
			for b = border[i-1]; b > 0 && text[b] != text[i]; {
				b = border[b-1]
			}
			if text[b] == text[i] {
				b++
			}
		}
		border[i] = b
		depth[i] = 1
		if b > 0 {
			depth[i] += depth[b-1]
		}
		deepest = max(deepest, depth[i])
	}
	return deepest
}
