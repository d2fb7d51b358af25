package doctor

import "strconv"

// count returns n followed by the singular or the plural phrase.
func count(n int, singular, plural string) string {
	if n == 1 {
		return "1 " + singular
	}
	return strconv.Itoa(n) + " " + plural
}
