package walltime

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// ErrUnknownZone is returned for a name that is not in the time zone database.
var ErrUnknownZone = errors.New("not a time zone such as Europe/Berlin")

// standardTimes maps the abbreviations that the database has as fixed offsets, although people use them
// all year, to the zone that they usually mean.
var standardTimes = map[string]string{"EST": "America/New_York", "MST": "America/Denver"}

// CheckZoneName returns an error if the name is likely to give the wrong time in summer.
func CheckZoneName(name string) error {
	if city, ok := standardTimes[name]; ok {
		return fmt.Errorf("%s has no daylight saving time; write a name such as %s", name, city)
	}
	return nil
}

// LoadZone returns the time zone that a person has typed, in any case: a name, a city ("New York"), an offset
// ("UTC+2") or an abbreviation ("JST"). If there are several meanings, the error names them.
func LoadZone(name string) (*time.Location, error) {
	name = strings.TrimSpace(name)
	joined := strings.Join(strings.Fields(name), "_")
	// The respelled name comes first, because some file systems ignore case, and a node's may not.
	if zone := loadFirst(respellZone(joined), name); zone != nil {
		return zone, CheckZoneName(zone.String())
	}
	meanings := zonesAbbreviated(name)
	if last := len(meanings) - 1; last > 0 {
		return nil, fmt.Errorf("%s can mean %s or %s; write one of those",
			strings.ToUpper(name), strings.Join(meanings[:last], ", "), meanings[last])
	}
	if zone := loadFirst(slices.Concat(meanings, []string{zoneAtOffset(name)}, zonesOfCity(joined))...); zone != nil {
		return zone, nil
	}
	return nil, ErrUnknownZone
}

// loadFirst returns the first of the zones that the database has, or nil.
func loadFirst(names ...string) *time.Location {
	for _, name := range names {
		if zone, err := time.LoadLocation(name); err == nil && name != "" {
			return zone
		}
	}
	return nil
}

var letters = regexp.MustCompile(`[a-z]+`)

// irregularWords holds the words of zone names that are not simply capitalized.
var irregularWords = []string{
	"of", "es", "au", "US", "GMT", "UTC", "McMurdo", "DumontDUrville", "ComodRivadavia", "DeNoronha", "EasterIsland", "BajaNorte", "BajaSur",
	"ACT", "CHAT", "IN", "LHI", "NSW", "UCT",
}

// respellZone returns name in the case that the time zone database uses. The database has no index
// to search.
func respellZone(name string) string {
	return letters.ReplaceAllStringFunc(strings.ToLower(name), func(word string) string {
		if i := slices.IndexFunc(irregularWords, func(w string) bool { return strings.EqualFold(w, word) }); i >= 0 {
			return irregularWords[i]
		}
		if isAbbreviation := len(word) <= 3 && !strings.Contains(name, "/"); isAbbreviation {
			return strings.ToUpper(word)
		}
		return strings.ToUpper(word[:1]) + word[1:]
	})
}
