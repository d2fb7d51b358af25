//go:build system

package browser_test

import (
	"context"
	"os"
	"os/exec"
	"sync"
	"testing"

	"github.com/chromedp/chromedp"

	"tocsin/cmd/internal/test/testkit"
)

func TestMain(m *testing.M) {
	code := testkit.Main(m)
	if stopBrowser != nil {
		stopBrowser()
	}
	os.Exit(code)
}

// stopBrowser stops the shared browser. It is nil if no test started one.
var stopBrowser func()

// browser returns the context of the shared browser, starting it if necessary.
func browser(t *testing.T) context.Context {
	t.Helper()
	program := testkit.NeedTool(t, "chromium")
	ctx, err := startBrowser(program)
	if err != nil {
		t.Fatalf("start chromium: %v", err)
	}
	return ctx
}

var (
	browserMu  sync.Mutex
	browserCtx context.Context // guarded by browserMu
)

func startBrowser(program string) (context.Context, error) {
	browserMu.Lock()
	defer browserMu.Unlock()
	if browserCtx != nil {
		return browserCtx, nil
	}
	opts := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(program), chromedp.DisableGPU,
		chromedp.Flag("host-resolver-rules", resolverRules()), chromedp.Flag("no-proxy-server", true),
		chromedp.Flag("disable-quic", true), chromedp.Flag("disable-component-update", true)) // avoid traffic to anything but the nodes
	// The sandbox refuses root, and needs user namespaces, which many systems deny to other users.
	// The browser opens only the pages of the tests.
	opts = append(opts, chromedp.NoSandbox)
	if os.Geteuid() == 0 {
		opts = append(opts, chromedp.ModifyCmdFunc(denyHighPriority))
	}
	ctx, cancelAllocator := chromedp.NewExecAllocator(context.Background(), opts...)
	ctx, cancel := chromedp.NewContext(ctx)
	stopBrowser = func() { cancel(); cancelAllocator() }
	if err := chromedp.Do(ctx); err != nil {
		return nil, err
	}
	browserCtx = ctx
	return ctx, nil
}

// denyHighPriority keeps Chromium from raising its priority, as it does if it is root. It would
// starve the nodes of this suite and of the others.
func denyHighPriority(cmd *exec.Cmd) {
	cmd.Args = append([]string{"setpriv", "--bounding-set=-sys_nice", "--pdeathsig=KILL", cmd.Path}, cmd.Args[1:]...)
	cmd.Path, cmd.Err = exec.LookPath("setpriv")
}
