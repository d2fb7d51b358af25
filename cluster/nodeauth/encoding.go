package nodeauth

import (
	"encoding/json"
	"fmt"
)

func encode(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic("BUG: " + err.Error()) // the types contain only bytes, strings and times
	}
	return b
}

func decode(b []byte, dst any, kind string) error {
	if err := json.Unmarshal(b, dst); err != nil {
		return fmt.Errorf("%w %s", ErrMalformed, kind)
	}
	return nil
}
