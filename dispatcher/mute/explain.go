package mute

import (
	"fmt"
	"strings"

	"tocsin/dispatcher/alert"
)

// Explain says by which rule, counted from 0, one alert inhibits another, and what is
// easily overlooked: labels that neither of them has are equal.
func Explain(rule int, equal []string, target, source alert.Labels) string {
	text := fmt.Sprintf("By inhibition rule %d", rule+1)
	if len(equal) == 0 {
		return text + ", which asks for no equal labels."
	}
	var missing []string
	for _, name := range equal {
		if target.Get(name) == "" && source.Get(name) == "" {
			missing = append(missing, name)
		}
	}
	text += ": equal " + strings.Join(equal, ", ") + "."
	if len(missing) > 0 {
		text += " Neither alert has " + strings.Join(missing, " or ") + ", which counts as equal."
	}
	return text
}

// FewAlerts is how many alerts a silence may match without a warning, even if there are no
// others.
const FewAlerts = 10

// NearlyAll reports whether a silence matches so many of all alerts that it may be a mistake.
func NearlyAll(matched, all int) bool { return matched > FewAlerts && matched*10 >= all*9 }
