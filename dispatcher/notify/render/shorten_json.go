package render

import (
	"encoding/json"
	"sort"
	"strings"
)

// cutJSON shortens the lists and strings of a JSON text until it fits. All keys and numbers stay,
// so the text keeps its format and its counts. It returns "" if that is not enough.
func (f field) cutJSON(text string) (fitting string) {
	var value any
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	if decoder.Decode(&value) != nil {
		return ""
	}
	sort.Search(f.Max, func(n int) bool {
		encoded, err := json.Marshal(pruned(value, n+1))
		if err != nil || f.Count(string(encoded)) > f.Max {
			return true
		}
		fitting = string(encoded) // the last text that fits during the search is the longest
		return false
	})
	return fitting
}

// pruned returns a copy of a JSON value whose lists have at most n items. A string may list alerts
// too, so it gets the room of n values.
func pruned(value any, n int) any {
	switch value := value.(type) {
	case string:
		return TruncateValue(value, n*valueWidth)
	case []any:
		items := make([]any, min(n, len(value)))
		for i := range items {
			items[i] = pruned(value[i], n)
		}
		return items
	case map[string]any:
		entries := make(map[string]any, len(value))
		for key, entry := range value {
			entries[key] = pruned(entry, n)
		}
		return entries
	default:
		return value
	}
}
