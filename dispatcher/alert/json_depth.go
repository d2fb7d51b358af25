package alert

import "bytes"

// maxJSONDepth is below the depth of 10,000 at which package jsontext gives up on the whole body.
const maxJSONDepth = 9_000

// withoutDeepValues returns a copy of body in which each array or object that is nested deeper than
// maxJSONDepth is replaced with a number, padded to keep all offsets. It returns nil if there is
// none. No field of an alert is that deep, so the replacement changes no alert's validity.
func withoutDeepValues(body []byte) (shallow []byte) {
	depth := 0
	start := 0
	inString := false
	for i := 0; i < len(body); i++ {
		switch c := body[i]; {
		case c == '"':
			inString = !inString
		case inString:
			if c == '\\' {
				i++
			}
		case c == '[' || c == '{':
			depth++
			if depth == maxJSONDepth+1 {
				start = i
			}
		case c == ']' || c == '}':
			depth--
			if depth != maxJSONDepth {
				continue
			}
			if shallow == nil {
				shallow = bytes.Clone(body)
			}
			shallow[start] = '0'
			for j := start + 1; j <= i; j++ {
				shallow[j] = ' '
			}
		}
	}
	return shallow
}
