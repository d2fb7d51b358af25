package cli

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"tocsin/cmd/internal/app"
	"tocsin/cmd/internal/install"
	"tocsin/httpapi/client"
)

// remote is what all commands that speak to a node have in common: where it
// is, how long to wait, and how to print.
type remote struct {
	console
	address string
	timeout time.Duration
	// tokenFile has the secret of an API token; empty: none.
	tokenFile string
}

// console prints for a person or a program, and asks. It cannot reach a node.
type console struct {
	Streams
	output string
	// utc: times are shown as they are, not as how long ago they were.
	utc bool
	now func() time.Time
}

// The output forms.
const (
	asTable = "table"
	// asWide is a table whose lines are not cut to the terminal.
	asWide = "wide"
	asJSON = "json"
)

const defaultAddress = "http://127.0.0.1:9093"

// attach gives cmd and all below it the common flags.
func attach(cmd *cobra.Command, s Streams) (*cobra.Command, *remote) {
	r := &remote{console: console{Streams: s, now: time.Now}}
	address := os.Getenv("TOCSIN_ADDRESS")
	if address == "" {
		address = defaultAddress
	}
	fs := cmd.PersistentFlags()
	fs.StringVar(&r.address, "address", address, "Address of a node's API, or unix:///PATH. Of several, with commas between them, the first that answers is asked. The environment's TOCSIN_ADDRESS changes the default. With neither, this machine's admin socket is used if it is there.")
	fs.StringVar(&r.tokenFile, "token-file", os.Getenv("TOCSIN_TOKEN_FILE"), "File with an API token; the environment's TOCSIN_TOKEN_FILE changes the default.")
	fs.StringVarP(&r.output, "output", "o", asTable, "Output: table, wide (lines are not cut to the terminal) or json.")
	fs.BoolVar(&r.utc, "utc", false, "Show times as they are, in UTC, not how long ago they were.")
	fs.DurationVar(&r.timeout, "timeout", 30*time.Second, "How long to wait for answers.")
	return cmd, r
}

// call runs do with a client and a bounded context.
func (r *remote) call(cmd *cobra.Command, do func(context.Context, *client.Client) error) error {
	if r.output != asTable && r.output != asWide && r.output != asJSON {
		return usagef("--output must be table, wide or json, not %q", r.output)
	}
	c, err := r.client(cmd)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), r.timeout)
	defer cancel()
	return nameMissing(ctx, c, do(ctx, c))
}

// client speaks to the nodes that the flags name.
func (r *remote) client(cmd *cobra.Command) (*client.Client, error) {
	token, err := readAPIToken(r.tokenFile)
	if err != nil {
		return nil, err
	}
	c, err := client.New(r.target(cmd), client.Options{Transport: http.DefaultTransport, Token: token})
	if err != nil {
		return nil, usageError{fmt.Errorf("--address: %w", err)}
	}
	return c, nil
}

// typeYes asks whether to go on with what was just said on the error stream; an
// error is no.
func (con *console) typeYes() error {
	fmt.Fprint(con.Err, "Type yes to go on: ")
	line, err := bufio.NewReader(con.In).ReadString('\n')
	if err != nil && line == "" {
		fmt.Fprintln(con.Err)
		return errors.New("nothing was changed: nobody typed yes; give --yes where nobody can type")
	}
	if strings.TrimSpace(line) != "yes" {
		return fmt.Errorf("nothing was changed: %q is not yes", strings.TrimSpace(line))
	}
	return nil
}

// print writes v as JSON, or the table that rows fill.
func (con *console) print(v any, rows func(*table)) error {
	if con.output == asJSON {
		return printJSON(con.Out, v)
	}
	t := newTable(con.Out)
	rows(t)
	return t.flush()
}

// printf writes a line for people; nothing where the output is JSON.
func (con *console) printf(format string, args ...any) {
	if con.output != asJSON {
		fmt.Fprintf(con.Out, format, args...)
	}
}

func printJSON(w io.Writer, v any) error {
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	enc.SetEscapeHTML(false)
	return enc.Encode(v)
}

// maxTokenBytes bounds a file with a token.
const maxTokenBytes = 4 << 10

// target is the address to ask: the one that was given or, if none was, the admin
// socket of this machine's node if it answers.
func (r *remote) target(cmd *cobra.Command) string {
	given := os.Getenv("TOCSIN_ADDRESS") != "" || r.address != defaultAddress
	if f := cmd.Flag("address"); f != nil {
		given = given || f.Changed
	}
	if given {
		return r.address
	}
	for _, folder := range []string{install.DataDir, app.DefaultSettings().DataDir} {
		path, err := filepath.Abs(filepath.Join(folder, app.DefaultAdminSocket))
		if err == nil && answers(path) {
			return "unix://" + path
		}
	}
	return r.address
}

// answers reports whether this user reaches a process at the socket.
func answers(path string) bool {
	c, err := net.DialTimeout("unix", path, time.Second)
	if err != nil {
		return false
	}
	_ = c.Close()
	return true
}

// readAPIToken reads the secret in a file.
func readAPIToken(file string) (string, error) {
	if file == "" {
		return "", nil
	}
	f, err := os.Open(file)
	if err != nil {
		return "", fmt.Errorf("read the token: %w", err)
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxTokenBytes))
	if err != nil {
		return "", fmt.Errorf("read the token: %w", err)
	}
	token := strings.TrimSpace(string(text))
	if token == "" || strings.ContainsAny(token, " \n\r\t") {
		return "", fmt.Errorf("read the token in %s: %w", file, errNoToken)
	}
	return token, nil
}

var errNoToken = errors.New("it is not one token on one line: `tocsin token create` makes one")

// controls reports whether a character does something to a terminal, or to how others look
// there: one that turns the direction has the rest of a line read backwards.
func controls(r rune) bool { return unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r) }

// visible is an output on which the control characters of texts from others, such as labels
// and comments, do nothing to a terminal: they are written as \u and four hex digits. In JSON
// that is the same text. Tabs and the ends of lines stay.
type visible struct{ io.Writer }

// Write implements io.Writer.
func (v visible) Write(p []byte) (int, error) {
	var out []byte
	kept := 0 // up to here p is in out
	for i := 0; i < len(p); {
		r, n := utf8.DecodeRune(p[i:])
		if controls(r) && r != '\t' && r != '\n' && !bytes.HasPrefix(p[i:], []byte("\r\n")) {
			out = fmt.Appendf(append(out, p[kept:i]...), `\u%04x`, r)
			kept = i + n
		}
		i += n
	}
	if kept == 0 {
		return v.Writer.Write(p)
	}
	if _, err := v.Writer.Write(append(out, p[kept:]...)); err != nil {
		return 0, err
	}
	return len(p), nil
}
