package match

import (
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// MaxCompileCost is the largest CompileCost that is accepted. It allows an alternation of 10,000
// host names.
const MaxCompileCost = MaxWork * costPerWork

// costPerWork converts a CompileCost to Work.
const costPerWork = 416

// The prices of what package regexp does, in the unit of CompileCost.
const (
	baseCost        = 2048
	instructionCost = 296 // an instruction of the program, which grows by appending
	nodeCost        = 320 // a node of the syntax tree
	rangeCost       = 128 // collecting and sorting a range of a class
	foldCost        = 64  // folding the case of one character of a range
	nestingCost     = 24  // copying or sorting an element again when a group closes
	factorCost      = 8   // measuring a node again after a common prefix was removed
	onePassCost     = 48  // copying a range in the one-pass analysis

	// tableRanges is at least the number of ranges in any Unicode class.
	tableRanges = 900
	// onePassSize is the number of instructions from which the one-pass analysis is skipped.
	onePassSize = 1000
)

// CompileCost returns an upper bound on the cost of parsing and compiling an expression, which need
// not be valid. One unit is a byte allocated or a few nanoseconds. CompileCost takes linear time and
// does not parse the expression. It stops counting once the result exceeds MaxCompileCost.
//
// The length of an expression says little about this cost. In package regexp:
//   - case folding visits every character of a range;
//   - a Unicode class becomes hundreds of ranges;
//   - each closing parenthesis copies, sorts and factors the contents of the group again;
//   - factoring an alternation takes quadratic time in the length of a branch;
//   - each "[:" in a class searches the rest of the expression;
//   - a counted repetition copies its operand;
//   - the one-pass analysis takes cubic time in the size of a small program.
func CompileCost(expression string) int {
	e := estimator{rest: expression, cost: baseCost, groups: make([]group, 1), tables: make(map[string]bool)}
	for e.rest != "" && e.cost <= MaxCompileCost {
		e.token()
	}
	for len(e.groups) > 1 {
		e.closeGroup()
	}
	all := e.finish(e.top())
	set := e.ranges + 2
	for _, used := range e.ascii {
		if used {
			set++
		}
	}
	if e.folds {
		set *= 2
	}
	set += tableRanges * float64(len(e.tables))
	visits := min(all.visits+all.entry+all.exits, onePassSize*onePassSize/4)
	e.cost += onePassCost * (visits*set + min(all.ranges, onePassSize*set))
	return int(min(e.cost, MaxCompileCost+1))
}

// fragment describes a part of an expression. Its counts are floats so that they cannot overflow.
type fragment struct {
	// instructions and ranges are those of the program, with repetitions expanded.
	instructions, ranges float64
	// length and nodes count the elements and the syntax nodes of the longest branch.
	length, nodes float64
	// The one-pass analysis starts after each character and visits the instructions that it can
	// reach without reading another. entry counts those at the start of the fragment, exits the
	// characters that can end the fragment, and visits the visits within it.
	entry, exits, visits float64
	// reads is false if the fragment can match the empty string.
	reads bool
}

// assertion is an instruction that reads nothing.
var assertion = fragment{instructions: 1, length: 1, nodes: 2, entry: 1}

func (a fragment) then(b fragment) fragment {
	out := fragment{
		instructions: a.instructions + b.instructions, ranges: a.ranges + b.ranges,
		length: a.length + b.length, nodes: a.nodes + b.nodes,
		entry: a.entry, exits: b.exits, visits: a.visits + b.visits + a.exits*b.entry,
		reads: a.reads || b.reads,
	}
	if !a.reads {
		out.entry += b.entry
	}
	if !b.reads {
		out.exits += a.exits
	}
	return out
}

func (a fragment) or(b fragment) fragment {
	return fragment{
		instructions: a.instructions + b.instructions + 1, ranges: a.ranges + b.ranges,
		length: max(a.length, b.length), nodes: max(a.nodes, b.nodes),
		entry: a.entry + b.entry + 1, exits: a.exits + b.exits, visits: a.visits + b.visits,
		reads: a.reads && b.reads,
	}
}

// group is an open parenthesis, or the whole expression.
type group struct {
	// finished has the finished branches. The current branch is head followed by last, which is
	// the operand of a following repetition.
	finished, head, last fragment
	alternates, captures bool
	// elements counts the characters, operators and ranges in the group's text.
	elements float64
}

// estimator splits an expression into the same tokens as package regexp/syntax. After a syntax
// error it may differ, because the parser stops there.
type estimator struct {
	rest   string
	cost   float64
	groups []group
	// folds is set from the first flag i onwards, whatever the flag's scope.
	folds bool
	// ascii has the ASCII characters at which a range can start, and ranges counts all other
	// ranges. Together they limit the size of any set of disjoint ranges.
	ascii  [utf8.RuneSelf]bool
	ranges float64
	// tables has the distinct Unicode classes, which ranges does not count.
	tables map[string]bool
}

var (
	groupStart = regexp.MustCompile(`^\(\?(?:P?<\w*>|[imsU-]*[:)])`)
	counted    = regexp.MustCompile(`^\{(0|[1-9]\d*)(,(0|[1-9]\d*)?)?\}`)
	namedClass = regexp.MustCompile(`^\[:\^?[a-z]+:\]`)
	numeric    = regexp.MustCompile(`^\\(?:x\{([[:xdigit:]]+)\}|x([[:xdigit:]]{2})|([0-7]{1,3}))`)
)

func (e *estimator) top() *group { return &e.groups[len(e.groups)-1] }

func (e *estimator) skip(prefix string) (found bool) {
	e.rest, found = strings.CutPrefix(e.rest, prefix)
	return found
}

func (e *estimator) token() {
	switch {
	case e.rest[0] == '(':
		e.openGroup()
	case len(e.groups) > 1 && e.skip(")"):
		e.closeGroup()
	case e.skip("|"):
		g := e.top()
		g.finished = e.endBranch(g, true)
		g.head = fragment{}
		g.last = fragment{}
		g.alternates = true
		e.cost += nodeCost + instructionCost
	case e.skip("*"):
		e.repeat(0, -1)
	case e.skip("+"):
		e.repeat(1, -1)
	case e.skip("?"):
		e.repeat(0, 1)
	case e.rest[0] == '{' && e.countedRepeat():
	case e.skip("^"), e.skip("$"), e.skip(`\A`), e.skip(`\z`), e.skip(`\b`), e.skip(`\B`):
		e.add(assertion, 1)
	case e.skip("."):
		e.addClass(2)
	case e.skip("["):
		e.class()
	case e.skip(`\Q`):
		var text string
		text, e.rest, _ = strings.Cut(e.rest, `\E`)
		for _, r := range text {
			e.literal(r)
		}
	default:
		if n := e.classEscape(); n > 0 {
			e.addClass(n)
		} else {
			e.literal(e.character())
		}
	}
}

// add appends one instruction to the current branch.
func (e *estimator) add(f fragment, elements float64) {
	e.cost += instructionCost + nodeCost*f.nodes
	e.push(f, elements)
}

func (e *estimator) push(f fragment, elements float64) {
	g := e.top()
	g.head, g.last = g.head.then(g.last), f
	g.elements += elements
}

func (e *estimator) literal(r rune) {
	e.startRange(r)
	e.add(fragment{instructions: 1, ranges: 1, length: 1, exits: 1, reads: true}, 1)
}

// addClass counts two nodes, because a class also splits the literal around it.
func (e *estimator) addClass(ranges float64) {
	e.cost += rangeCost * ranges
	e.add(fragment{instructions: 1, ranges: ranges, length: 1, nodes: 2, exits: 1, reads: true}, ranges)
}

func (e *estimator) startRange(r rune) {
	if r < utf8.RuneSelf {
		e.ascii[r] = true
	} else {
		e.ranges++
	}
}

func (e *estimator) openGroup() {
	start := "("
	if strings.HasPrefix(e.rest, "(?") {
		start = e.rest[:max(1, len(groupStart.FindString(e.rest)))]
	}
	e.rest = e.rest[len(start):]
	captures := start == "(" || strings.HasSuffix(start, ">")
	e.folds = e.folds || !captures && strings.Contains(start, "i")
	e.cost += 2 * nodeCost
	if strings.HasSuffix(start, ")") { // only flags, but they can split a literal
		e.top().head.nodes++
		return
	}
	e.cost += 4 * instructionCost
	e.groups = append(e.groups, group{captures: captures})
}

func (e *estimator) closeGroup() {
	g := *e.top()
	e.groups = e.groups[:len(e.groups)-1]
	f := e.finish(&g)
	if g.captures {
		f = assertion.then(f).then(assertion)
	}
	f.nodes++
	e.push(f, g.elements+1)
}

func (e *estimator) finish(g *group) fragment {
	e.cost += nestingCost * g.elements
	return e.endBranch(g, g.alternates)
}

// endBranch returns the alternation of all branches of g so far.
func (e *estimator) endBranch(g *group, factored bool) fragment {
	branch := g.head.then(g.last)
	if branch.instructions == 0 {
		branch = assertion
	}
	if factored {
		e.cost += factorCost * branch.length * branch.nodes
		g.elements++
	}
	if g.alternates {
		return g.finished.or(branch)
	}
	return branch
}

func (e *estimator) countedRepeat() bool {
	m := counted.FindStringSubmatch(e.rest)
	if m == nil {
		return false
	}
	e.rest = e.rest[len(m[0]):]
	count := func(text string) int {
		n, _ := strconv.Atoi(text) // the largest int on overflow
		return min(n, 1000)        // the parser rejects more
	}
	switch least := count(m[1]); m[2] {
	case "":
		e.repeat(least, least)
	case ",":
		e.repeat(least, -1)
	default:
		e.repeat(least, count(m[3]))
	}
	return true
}

// repeat repeats the last operand. A negative most means no limit.
func (e *estimator) repeat(least, most int) {
	e.skip("?")
	g := e.top()
	x, copies := g.last, max(1, least, most)
	e.cost += 2*(nodeCost+instructionCost) + float64(copies-1)*(x.instructions+2)*(instructionCost+nestingCost)
	if e.cost > MaxCompileCost {
		return
	}
	var out fragment
	for i := copies; i > 0; i-- {
		out = x.then(out)
		if most < 0 && i == copies {
			out.visits += out.exits * (out.entry + 1)
			out.instructions++
		}
		if i > least {
			out = out.or(fragment{})
		}
	}
	out.length, out.nodes = x.length, x.nodes+2
	g.last = out
	g.elements++
}

// class reads a class after its opening bracket.
func (e *estimator) class() {
	e.skip("^")
	ranges := 1.0
	for first := true; e.rest != "" && e.cost <= MaxCompileCost; first = false {
		if !first && e.skip("]") {
			break
		}
		if strings.HasPrefix(e.rest, "[:") {
			if name := namedClass.FindString(e.rest); name != "" {
				e.skip(name)
				ranges += e.asciiClass()
				continue
			}
			e.cost += float64(len(e.rest))
		}
		if n := e.classEscape(); n > 0 {
			ranges += n
			continue
		}
		lo := e.character()
		hi := lo
		if len(e.rest) > 1 && e.rest[1] != ']' && e.skip("-") {
			hi = e.character()
		}
		e.startRange(lo)
		e.startRange(hi + 1) // in the negated class
		ranges += 1 + e.fold(lo, hi)
	}
	e.addClass(ranges)
}

// fold charges for folding a range, and returns the number of ranges that this can add.
func (e *estimator) fold(lo, hi rune) float64 {
	first := rune(unicode.CaseRanges[0].Lo)
	last := rune(unicode.CaseRanges[len(unicode.CaseRanges)-1].Hi)
	if !e.folds || lo <= first && hi >= last {
		return 0
	}
	width := float64(max(0, min(hi, last)-max(lo, first)+1))
	e.cost += foldCost * width
	if hi < utf8.RuneSelf {
		return min(3*width, 8)
	}
	added := min(3*width, 2*tableRanges)
	e.ranges += min(added, tableRanges)
	return added
}

// classEscape reads an escape such as \d or \pL and returns its number of ranges, or returns zero.
func (e *estimator) classEscape() float64 {
	if len(e.rest) < 2 || e.rest[0] != '\\' {
		return 0
	}
	switch e.rest[1] {
	case 'd', 'D', 's', 'S', 'w', 'W':
		e.rest = e.rest[2:]
		return e.asciiClass()
	case 'p', 'P':
		start := e.rest
		e.rest = e.rest[2:]
		if e.skip("{") {
			_, e.rest, _ = strings.Cut(e.rest, "}")
		} else if e.rest != "" {
			e.character()
		}
		e.tables[start[:len(start)-len(e.rest)]] = true
		if e.folds {
			return 2 * tableRanges
		}
		return tableRanges
	}
	return 0
}

func (e *estimator) asciiClass() float64 {
	for _, r := range "\t 0:A[_a{" {
		e.startRange(r)
	}
	if e.folds {
		e.cost += foldCost * 64 // no more of its characters have a case
	}
	return 5
}

// character reads one character, which may be escaped. The rest must not be empty.
func (e *estimator) character() rune {
	if len(e.rest) > 1 && e.rest[0] == '\\' {
		if m := numeric.FindStringSubmatch(e.rest); m != nil {
			e.skip(m[0])
			n, _ := strconv.ParseUint(m[1]+m[2], 16, 32)
			if m[3] != "" {
				n, _ = strconv.ParseUint(m[3], 8, 32)
			}
			return rune(min(n, unicode.MaxRune))
		}
		e.rest = e.rest[1:]
		if i := strings.IndexByte("afnrtv", e.rest[0]); i >= 0 {
			e.rest = e.rest[1:]
			return rune("\a\f\n\r\t\v"[i])
		}
	}
	r, width := utf8.DecodeRuneInString(e.rest)
	e.rest = e.rest[width:]
	return r
}
