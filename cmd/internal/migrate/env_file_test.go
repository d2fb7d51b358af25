package migrate

import (
	"slices"
	"testing"
)

func TestFlagsInEnvFile(t *testing.T) {
	for _, text := range []string{
		`ARGS="--a --b"`, `ARGS='--a --b'`, "ARGS=\"--a \\\n  --b\"", "ARGS=\"--a\n--b\"", "ARGS=--a \\\n --b\n",
		"# ARGS=\"--c\"\nARGS=--a --b\r\n", "ARGS=--c\n  ARGS = \"--a --b\"\n",
	} {
		if args, err := expandCommand("$ARGS", parseEnvFile(text)); err != nil || !slices.Equal(args, []string{"--a", "--b"}) {
			t.Errorf("the flags in %q are %q, %v, want --a and --b", text, args, err)
		}
	}
}

func TestWrittenFlagsAreReadBack(t *testing.T) {
	want := []string{`--web.cors.origin=https://a\.test$`, `--cluster.label=it's "a" b`, "--log.level=`id`"}
	text := setVariable("# comment\nOTHER=1\nARGS=\"old\nflags\"", "ARGS", joinWords(want))
	variables := parseEnvFile(text)
	if got, err := expandCommand("$ARGS", variables); err != nil || !slices.Equal(got, want) || len(variables) != 2 {
		t.Errorf("the flags in %q are %q, %v, want %q", text, got, err, want)
	}
}
