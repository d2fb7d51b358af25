package sandbox

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	texttemplate "text/template"

	"github.com/prometheus/alertmanager/template"
)

// maxGrowth is how many times larger than its arguments an ordinary function's result can be. The
// worst case is JSON and JavaScript escaping, which turns one byte into six.
const maxGrowth = 6

// builtins are the functions of package template that allocate.
var builtins = texttemplate.FuncMap{
	"print": fmt.Sprint, "println": fmt.Sprintln, "printf": fmt.Sprintf,
	"html": texttemplate.HTMLEscaper, "js": texttemplate.JSEscaper, "urlquery": texttemplate.URLQueryEscaper,
}

// funcs returns the functions that the program's templates use. Each function charges whichever
// execution is running p at the time.
//
// The functions must keep their original signatures, so they report an exceeded budget by
// panicking. Package template converts the panic to an error.
func (p *program) funcs(all texttemplate.FuncMap, used map[string]bool) texttemplate.FuncMap {
	funcs := texttemplate.FuncMap{
		enterFunc: func(steps, depth int) bool {
			if p.x.depth += depth; p.x.depth > maxDepth {
				panic(p.x.fail("nests actions and template calls more than %d deep", maxDepth))
			}
			must(p.x.step(steps))
			return true
		},
		resultFunc: func(v reflect.Value) reflect.Value {
			must(p.x.allocate(shallowSize(v)))
			return v
		},
		readFunc: func(v reflect.Value) reflect.Value {
			must(p.x.step(comparedSize(v) / bytesPerStep))
			return v
		},
		joinFunc: func(v any) any {
			if list, ok := v.(template.Strings); ok {
				return joiner{list, p.x}
			}
			return v
		},
		"routeLabels": func(name string) (string, error) { return p.x.routeLabel(name) },
		"match":       func(pattern, text string) (bool, error) { return p.x.match(pattern, text) },
		"reReplaceAll": func(pattern, replacement, text string) (string, error) {
			return p.x.replaceAll(pattern, replacement, text)
		},
	}
	for name := range used {
		switch {
		case funcs[name] != nil:
		case name == "append":
			// Alertmanager's append can write into its argument, creating a list that contains
			// itself.
			funcs[name] = p.withCharge(name, func(list []any, items ...any) []any { return slices.Concat(list, items) })
		case all[name] != nil:
			funcs[name] = p.withCharge(name, all[name])
		case builtins[name] != nil:
			funcs[name] = p.withCharge(name, builtins[name])
		}
	}
	return funcs
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

// withCharge wraps the function f. The wrapper calls f only if the largest possible result fits in
// the budget, and then charges for the actual result.
func (p *program) withCharge(name string, f any) any {
	fn := reflect.ValueOf(f)
	invoke := fn.Call
	if fn.Type().IsVariadic() {
		invoke = fn.CallSlice
	}
	return reflect.MakeFunc(fn.Type(), func(args []reflect.Value) []reflect.Value {
		var size extent
		for _, arg := range args {
			must(p.x.measure(&size, arg.Interface()))
		}
		must(p.x.checkMemory(int(min(largestResult(name, args, size), maxMemory+1))))
		results := invoke(args)
		must(p.x.allocate(shallowSize(results[0])))
		return results
	}).Interface()
}

// largestResult returns an upper bound, in bytes, on the result of a function whose arguments have
// the given extent. It uses a float to avoid overflow.
func largestResult(name string, args []reflect.Value, size extent) float64 {
	bytes, values := float64(size.bytes), float64(size.values)
	switch name {
	case "list", "append", "dict", "stringSlice":
		return 0 // they copy nothing, and measure has checked that the result can be printed
	case "join":
		return bytes + values*float64(args[0].Len())
	case "printf":
		width, uses := padding(args[0].String())
		values -= 2 // the format and the list of arguments are not padded
		return uses * (maxGrowth*bytes + values*width)
	default:
		return maxGrowth * bytes
	}
}

// padding analyzes a printf format. It returns the most bytes that the format can add to one value,
// and how many times it can print the same argument.
func padding(format string) (width, uses float64) {
	const maxStar = 1e6 // package fmt ignores a larger width from an argument
	uses = 1
	for {
		_, rest, ok := strings.Cut(format, "%")
		if !ok {
			return width, uses
		}
		format = strings.TrimLeft(rest, "+-# .*[]0123456789")
		var sum, number float64
		for _, c := range rest[:len(rest)-len(format)] {
			if '0' <= c && c <= '9' {
				number = 10*number + float64(c-'0')
				continue
			}
			sum, number = sum+number, 0
			switch c {
			case '*':
				sum += maxStar
			case '[':
				uses++
			}
		}
		width = max(width, sum+number)
		format = strings.TrimPrefix(format, "%")
	}
}

// joiner stands in for template.Strings where a template calls Join, whose result can be much
// larger than the list and the separator together.
type joiner struct {
	list template.Strings
	x    *execution
}

// Join is template.Strings.Join under the budget.
func (j joiner) Join(separator string) (string, error) {
	size := len(j.list) * len(separator)
	for _, s := range j.list {
		size += len(s)
	}
	if err := j.x.allocate(size); err != nil {
		return "", err
	}
	return j.list.Join(separator), nil
}
