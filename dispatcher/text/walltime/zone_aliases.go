package walltime

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// abbreviations lists, for each zone, the abbreviations that can mean it. An abbreviation that occurs
// more than once is ambiguous. Those that are names in the database, such as CET, need no entry.
var abbreviations = [...]struct{ zone, names string }{
	{"America/New_York", "ET EDT"},
	{"America/Chicago", "CT CST CDT"},
	{"America/Denver", "MDT"},
	{"America/Los_Angeles", "PT PST PDT"},
	{"America/Anchorage", "AKST AKDT"},
	{"America/Halifax", "AST ADT"},
	{"America/Puerto_Rico", "AST"},
	{"America/St_Johns", "NST NDT"},
	{"America/Mexico_City", "CST"},
	{"America/Havana", "CST CDT"},
	{"America/Sao_Paulo", "BRT"},
	{"Europe/London", "BST"},
	{"Europe/Dublin", "IST"},
	{"Europe/Moscow", "MSK"},
	{"WET", "WEST"},
	{"CET", "CEST"},
	{"EET", "EEST"},
	{"Africa/Lagos", "WAT"},
	{"Africa/Maputo", "CAT"},
	{"Africa/Nairobi", "EAT"},
	{"Africa/Johannesburg", "SAST"},
	{"Asia/Jerusalem", "IST IDT"},
	{"Asia/Riyadh", "AST"},
	{"Asia/Karachi", "PKT"},
	{"Asia/Kolkata", "IST"},
	{"Asia/Dhaka", "BST"},
	{"Asia/Jakarta", "WIB"},
	{"Asia/Makassar", "WITA"},
	{"Asia/Jayapura", "WIT"},
	{"Asia/Singapore", "SGT SST"},
	{"Asia/Shanghai", "CST"},
	{"Asia/Hong_Kong", "HKT"},
	{"Asia/Manila", "PST PHT"},
	{"Asia/Seoul", "KST"},
	{"Asia/Tokyo", "JST"},
	{"Australia/Perth", "AWST"},
	{"Australia/Adelaide", "ACST ACDT"},
	{"Australia/Darwin", "ACST"},
	{"Australia/Sydney", "AEST AEDT"},
	{"Australia/Brisbane", "AEST"},
	{"Pacific/Auckland", "NZST NZDT"},
	{"Pacific/Guam", "CHST"},
	{"Pacific/Pago_Pago", "SST"},
}

// zonesAbbreviated returns the names of the zones that an abbreviation can mean.
func zonesAbbreviated(name string) (zones []string) {
	for _, a := range &abbreviations {
		if slices.Contains(strings.Fields(a.names), strings.ToUpper(name)) {
			zones = append(zones, a.zone)
		}
	}
	return zones
}

// isAbbreviationOf reports whether the zone has that abbreviation in the winter or the summer of a year.
func isAbbreviationOf(name string, zone *time.Location, year int) bool {
	return slices.ContainsFunc([]time.Month{time.January, time.July}, func(month time.Month) bool {
		own, _ := time.Date(year, month, 1, 0, 0, 0, 0, zone).Zone()
		return strings.EqualFold(own, name)
	})
}

// oddOffsets has a zone without clock changes for the offsets that are not whole hours.
var oddOffsets = [...]struct{ offset, zone string }{
	{"-09:30", "Pacific/Marquesas"},
	{"+03:30", "Asia/Tehran"},
	{"+04:30", "Asia/Kabul"},
	{"+05:30", "Asia/Kolkata"},
	{"+05:45", "Asia/Kathmandu"},
	{"+06:30", "Asia/Yangon"},
	{"+08:45", "Australia/Eucla"},
	{"+09:30", "Australia/Darwin"},
}

// zoneAtOffset returns the name of a zone that always has an offset such as "UTC+2" or "+05:30", or "".
// A [time.FixedZone] would not do, because nodes look up a zone by its name.
func zoneAtOffset(text string) string {
	text = strings.TrimPrefix(strings.TrimPrefix(strings.ToUpper(strings.ReplaceAll(text, " ", "")), "UTC"), "GMT")
	if hours, _, _ := strings.Cut(text, ":"); len(hours) == len("+2") {
		text = text[:1] + "0" + text[1:]
	}
	for _, layout := range []string{"-07", "-07:00", "-0700"} {
		t, err := time.Parse(layout, text)
		if err != nil {
			continue
		}
		if _, seconds := t.Zone(); seconds%3600 == 0 {
			return fmt.Sprintf("Etc/GMT%+d", -seconds/3600) // these names have the opposite sign
		}
		for _, odd := range &oddOffsets {
			if odd.offset == t.Format("-07:00") {
				return odd.zone
			}
		}
	}
	return ""
}

// zonesOfCity returns the names that the zone of a city may have.
func zonesOfCity(city string) (zones []string) {
	if slices.Contains([]string{"north", "south", "west", "victoria"}, strings.ToLower(city)) { // old names in Australia
		return nil
	}
	for _, region := range []string{"Europe", "America", "Asia", "Africa", "Australia", "Pacific", "Atlantic", "Indian"} {
		zones = append(zones, respellZone(region+"/"+city))
	}
	return zones
}
