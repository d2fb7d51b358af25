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

// remote holds the flags shared by all commands that call a node's API.
type remote struct {
	con     *console
	address string
	timeout time.Duration
	// tokenFile is the path of a file that contains an API token. It may be empty.
	tokenFile string
}

// console prints output in the selected format and prompts for confirmation.
type console struct {
	stdin  io.Reader
	stdout io.Writer
	stderr io.Writer
	// width is 0 if stdout is not a terminal.
	width  int
	output string
	// utc selects absolute timestamps instead of relative ones.
	utc bool
	now func() time.Time
}

func newConsole(s Streams) *console {
	return &console{stdin: s.In, stdout: s.Out, stderr: s.Err, width: s.Width, now: time.Now}
}

// Output formats.
const (
	formatTable = "table"
	// formatWide is a table that is not truncated to the terminal's width.
	formatWide = "wide"
	formatJSON = "json"
)

const defaultAddress = "http://127.0.0.1:9093"

// withRemoteFlags adds the flags of a remote to cmd and its subcommands.
func withRemoteFlags(cmd *cobra.Command, s Streams) (*cobra.Command, *remote) {
	r := &remote{con: newConsole(s)}
	address := os.Getenv("TOCSIN_ADDRESS")
	if address == "" {
		address = defaultAddress
	}
	fs := cmd.PersistentFlags()
	fs.StringVar(&r.address, "address", address, "Address of a node's API, or unix:///PATH. Separate several addresses with commas to fail over. Defaults to $TOCSIN_ADDRESS, then to the local admin socket if it is reachable.")
	fs.StringVar(&r.tokenFile, "token-file", os.Getenv("TOCSIN_TOKEN_FILE"), "File containing an API token. Defaults to $TOCSIN_TOKEN_FILE.")
	fs.StringVarP(&r.con.output, "output", "o", formatTable, "Output format: table, wide (no truncation) or json.")
	fs.BoolVar(&r.con.utc, "utc", false, "Show absolute times in UTC instead of relative times.")
	fs.DurationVar(&r.timeout, "timeout", 30*time.Second, "Timeout for API requests.")
	return cmd, r
}

// call runs do with a client and a context that expires after --timeout.
func (r *remote) call(cmd *cobra.Command, do func(context.Context, *client.Client) error) error {
	if r.con.output != formatTable && r.con.output != formatWide && r.con.output != formatJSON {
		return usageErrorf("--output must be table, wide or json, not %q", r.con.output)
	}
	c, err := r.client(cmd)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), r.timeout)
	defer cancel()
	return addQuorumHint(ctx, c, do(ctx, c))
}

// client returns a client for the nodes selected by the flags.
func (r *remote) client(cmd *cobra.Command) (*client.Client, error) {
	token, err := readAPIToken(r.tokenFile)
	if err != nil {
		return nil, err
	}
	c, err := client.New(r.resolveAddress(cmd), client.Options{Transport: http.DefaultTransport, Token: token})
	if err != nil {
		return nil, usageError{fmt.Errorf("--address: %w", err)}
	}
	return c, nil
}

// confirm prompts on stderr and returns an error unless the user types "yes".
func (con *console) confirm() error {
	fmt.Fprint(con.stderr, "Type yes to continue: ")
	line, err := bufio.NewReader(con.stdin).ReadString('\n')
	if err != nil && line == "" {
		fmt.Fprintln(con.stderr)
		return errors.New("nothing was changed: confirmation required\nHint: pass --yes to skip the prompt")
	}
	if strings.TrimSpace(line) != "yes" {
		return fmt.Errorf("nothing was changed: expected yes, got %q", strings.TrimSpace(line))
	}
	return nil
}

// print writes v as JSON or calls rows to write a table, depending on the output format.
func (con *console) print(v any, rows func(*table)) error {
	if con.output == formatJSON {
		return printJSON(con.stdout, v)
	}
	t := newTable(con.stdout)
	rows(t)
	return t.flush()
}

// printf writes to stdout unless the output format is JSON.
func (con *console) printf(format string, args ...any) {
	if con.output != formatJSON {
		fmt.Fprintf(con.stdout, format, args...)
	}
}

func printJSON(w io.Writer, v any) error {
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	enc.SetEscapeHTML(false)
	return enc.Encode(v)
}

// maxTokenBytes limits how much of a token file is read.
const maxTokenBytes = 4 << 10

// resolveAddress returns the address set by flag or environment. If there is none, it prefers the
// admin socket of a local node to the default address.
func (r *remote) resolveAddress(cmd *cobra.Command) string {
	explicit := os.Getenv("TOCSIN_ADDRESS") != "" || r.address != defaultAddress
	if f := cmd.Flag("address"); f != nil {
		explicit = explicit || f.Changed
	}
	if explicit {
		return r.address
	}
	for _, dir := range []string{install.DataDir, app.DefaultSettings().DataDir} {
		path, err := filepath.Abs(filepath.Join(dir, app.DefaultAdminSocket))
		if err == nil && isSocketReachable(path) {
			return "unix://" + path
		}
	}
	return r.address
}

// isSocketReachable reports whether the current user can connect to the Unix socket at path.
func isSocketReachable(path string) bool {
	c, err := net.DialTimeout("unix", path, time.Second)
	if err != nil {
		return false
	}
	_ = c.Close()
	return true
}

// readAPIToken returns the token in file, or "" if file is empty.
func readAPIToken(file string) (string, error) {
	if file == "" {
		return "", nil
	}
	f, err := os.Open(file)
	if err != nil {
		return "", fmt.Errorf("read API token: %w", err)
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxTokenBytes))
	if err != nil {
		return "", fmt.Errorf("read API token: %w", err)
	}
	token := strings.TrimSpace(string(text))
	if token == "" || strings.ContainsAny(token, " \n\r\t") {
		return "", fmt.Errorf("read API token from %s: %w", file, errMalformedTokenFile)
	}
	return token, nil
}

var errMalformedTokenFile = errors.New("the file must contain exactly one token\nHint: create a token with `tocsin token create`")

// isControl reports whether r is a control character. This includes bidirectional controls, which
// can reverse the rest of a line.
func isControl(r rune) bool { return unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r) }

// escapingWriter replaces control characters with \uXXXX escapes, so that untrusted text cannot
// control the terminal. It preserves tabs and line endings. In JSON, the escaped string decodes to
// the original.
type escapingWriter struct{ io.Writer }

// Write implements io.Writer.
func (v escapingWriter) Write(p []byte) (int, error) {
	var out []byte
	kept := 0 // p[:kept] has been copied to out
	for i := 0; i < len(p); {
		r, n := utf8.DecodeRune(p[i:])
		if isControl(r) && r != '\t' && r != '\n' && !bytes.HasPrefix(p[i:], []byte("\r\n")) {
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
