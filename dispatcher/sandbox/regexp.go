package sandbox

import (
	"io"
	"regexp"
	"regexp/syntax"
	"strings"
	"unicode/utf8"

	"tocsin/dispatcher/match"
)

// A search can take time proportional to the size of the expression times the length of the text,
// and replacing all matches can take that long per match. Package regexp can only be interrupted
// through a reader, so long searches read their text from a reader that charges the budget.

const (
	// maxPatternBytes limits the length of an expression.
	maxPatternBytes = 32 << 10
	// maxDirectWork limits a search that runs directly on a string, and so cannot be interrupted.
	// It is in instructions; that many take about 0.1 s.
	maxDirectWork = 1 << 23
	// instructionsPerStep converts instructions to budget steps. It assumes that few instructions
	// are active at each character. If many are, executionTimeout stops the search.
	instructionsPerStep = 128
)

// expression is a compiled regular expression.
type expression struct {
	*regexp.Regexp
	// size is the approximate number of instructions.
	size int
	// continuation is a variant of the expression for resuming a search in the middle of a text. It
	// skips one character, which provides the context for ^ and \b, and captures the next match as
	// its first group.
	continuation *regexp.Regexp
}

// compileRegexp compiles a pattern, at most once per execution.
func (x *execution) compileRegexp(pattern string) (*expression, error) {
	if e := x.expressions[pattern]; e != nil {
		return e, nil
	}
	if len(pattern) > maxPatternBytes {
		return nil, x.fail("has a regular expression of more than %d bytes", maxPatternBytes)
	}
	if err := x.chargeCompilation(pattern); err != nil {
		return nil, err
	}
	tree, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return nil, err
	}
	e := &expression{size: instructions(tree)}
	// A search has up to two threads for each instruction, each with the positions of all groups.
	if err := x.allocate(e.size * (64 + 32*tree.MaxCap())); err != nil {
		return nil, err
	}
	if err := x.step(len(pattern) + e.size); err != nil {
		return nil, err
	}
	if e.Regexp, err = regexp.Compile(pattern); err != nil {
		return nil, err
	}
	if x.expressions == nil {
		x.expressions = make(map[string]*expression)
	}
	x.expressions[pattern] = e
	return e, nil
}

// chargeCompilation charges for parsing and compiling a pattern, which cannot be interrupted.
func (x *execution) chargeCompilation(pattern string) error {
	cost := match.CompileCost(pattern)
	if cost > match.MaxCompileCost {
		return x.fail("has a regular expression with too many repetitions, Unicode classes or case-insensitive ranges")
	}
	return x.allocate(cost)
}

// compileContinuation sets e.continuation. It uses the pattern's text, because printing a syntax
// tree visits every character of every class.
func (x *execution) compileContinuation(e *expression) (err error) {
	for _, end := range []string{`)`, `\E)`} { // the pattern may end within \Q
		pattern := `\A(?s:..*?)(` + e.String() + end
		if err = x.chargeCompilation(pattern); err != nil {
			return err
		}
		if e.continuation, err = regexp.Compile(pattern); err == nil {
			break
		}
	}
	return err
}

func instructions(re *syntax.Regexp) int {
	n := 1 + len(re.Rune)
	if re.Op == syntax.OpCharClass {
		n = 1 + len(re.Rune)/16
	}
	for _, sub := range re.Sub {
		n += instructions(sub)
	}
	if re.Op == syntax.OpRepeat {
		n *= max(1, re.Min, re.Max)
	}
	return n
}

// match implements the template function match.
func (x *execution) match(pattern, text string) (bool, error) {
	e, err := x.compileRegexp(pattern)
	if err != nil {
		return false, err
	}
	if work := e.size * (len(text) + 1); work <= maxDirectWork {
		return e.MatchString(text), x.step(1 + work/instructionsPerStep)
	}
	r := &chargingReader{text: strings.NewReader(text), x: x, size: e.size}
	matched := e.MatchReader(r)
	return matched, r.err
}

// replaceAll implements the template function reReplaceAll.
func (x *execution) replaceAll(pattern, replacement, text string) (string, error) {
	e, err := x.compileRegexp(pattern)
	if err != nil {
		return "", err
	}
	n := float64(len(text) + 1)
	if n*n*float64(e.size) > maxDirectWork || n*float64(len(replacement)+1) > cheapMemory {
		return x.replaceEach(e, replacement, text)
	}
	if err := x.step(1 + (len(text)+1)*e.size/instructionsPerStep); err != nil {
		return "", err
	}
	out := e.ReplaceAllString(text, replacement)
	return out, x.allocate(len(out))
}

// replaceEach is like Regexp.ReplaceAllString, but charges for each character and each match.
func (x *execution) replaceEach(e *expression, replacement, text string) (string, error) {
	var out []byte
	references, copied := strings.Count(replacement, "$"), 0
	for from := 0; from <= len(text); {
		indexes, err := x.find(e, text, from)
		if err != nil {
			return "", err
		}
		if indexes == nil {
			break
		}
		if err := x.checkMemory(len(replacement) + references*(indexes[1]-indexes[0])); err != nil {
			return "", err
		}
		before := len(out)
		out = append(out, text[copied:indexes[0]]...)
		if indexes[1] > copied || indexes[0] == 0 { // not an empty match directly after another match
			out = e.ExpandString(out, replacement, text, indexes)
		}
		if err := x.allocate(len(out) - before + references); err != nil {
			return "", err
		}
		_, width := utf8.DecodeRuneInString(text[from:])
		copied, from = indexes[1], max(indexes[1], from+max(1, width))
	}
	return string(out) + text[copied:], x.allocate(len(text) - copied)
}

// find returns the indexes of the first match, and of its groups, starting at the given offset.
func (x *execution) find(e *expression, text string, from int) ([]int, error) {
	_, width := utf8.DecodeLastRuneInString(text[:from])
	start := from - width
	r := &chargingReader{text: strings.NewReader(text[start:]), x: x, size: e.size}
	if from == 0 {
		indexes := e.FindReaderSubmatchIndex(r)
		return indexes, r.err
	}
	if e.continuation == nil {
		if err := x.compileContinuation(e); err != nil {
			return nil, err
		}
	}
	indexes := e.continuation.FindReaderSubmatchIndex(r)
	if indexes == nil {
		return nil, r.err
	}
	for i := range indexes {
		if indexes[i] >= 0 {
			indexes[i] += start
		}
	}
	return indexes[2:], r.err
}

// chargingReader reads a text and charges the budget for each character. When the budget is
// exceeded, it sets its err field and reports EOF, which ends the search.
type chargingReader struct {
	text *strings.Reader
	x    *execution
	// size is the number of instructions to charge for each character. uncharged counts the
	// instructions that have not been charged yet.
	size, uncharged int
	err             error
}

// ReadRune implements io.RuneReader.
func (r *chargingReader) ReadRune() (rune, int, error) {
	const perCharacter = 16 // the cost of reading, in instructions
	if r.uncharged += perCharacter + r.size; r.uncharged >= instructionsPerStep && r.err == nil {
		r.err = r.x.step(r.uncharged / instructionsPerStep)
		r.uncharged %= instructionsPerStep
	}
	if r.err != nil {
		return 0, 0, io.EOF
	}
	return r.text.ReadRune()
}
