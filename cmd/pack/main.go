package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"strconv"
	"time"

	"tocsin/cmd/internal/cli"
	"tocsin/cmd/internal/install"
)

// build is the input of every artifact.
type build struct {
	version string
	// date is the modification time of all packed files.
	date     time.Time
	docs     []install.Doc
	binaries []*binary
}

var commands = map[string]func(b *build, out string) error{
	"packages": writePackages,
	"image":    writeImage,
	"release":  writeRelease,
}

var errUsage = errors.New("usage: pack packages|image|release -version VERSION -out PATH BINARIES")

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "pack:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) == 0 || commands[args[0]] == nil {
		return errUsage
	}
	var b build
	flags := flag.NewFlagSet("pack "+args[0], flag.ContinueOnError)
	flags.StringVar(&b.version, "version", "", "Version of the artifacts.")
	out := flags.String("out", "", "Output directory, or the output file of an image.")
	err := flags.Parse(args[1:])
	if err != nil || b.version == "" || *out == "" || flags.NArg() == 0 {
		return errUsage
	}
	if b.date, err = sourceDate(); err != nil {
		return err
	}
	if b.docs, err = docs(); err != nil {
		return err
	}
	for _, path := range flags.Args() {
		bin, err := readBinary(path)
		if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		b.binaries = append(b.binaries, bin)
	}
	return commands[args[0]](&b, *out)
}

// sourceDate returns the time in SOURCE_DATE_EPOCH, or the current time if that is not set.
func sourceDate() (time.Time, error) {
	text := os.Getenv("SOURCE_DATE_EPOCH")
	if text == "" {
		return time.Now().UTC().Truncate(time.Second), nil
	}
	seconds, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return time.Time{}, fmt.Errorf("SOURCE_DATE_EPOCH must be a number of seconds: %w", err)
	}
	return time.Unix(seconds, 0).UTC(), nil
}

// docs generates the man pages and completion scripts. The man pages show the defaults of flags, so
// docs first removes the environment variables that would change them.
func docs() ([]install.Doc, error) {
	for _, name := range []string{"TOCSIN_ADDRESS", "TOCSIN_TOKEN_FILE", "KUBERNETES_SERVICE_HOST"} {
		if err := os.Unsetenv(name); err != nil {
			return nil, err
		}
	}
	return cli.Docs()
}
