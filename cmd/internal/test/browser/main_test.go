package browser_test

import (
	"context"
	"os"
	"sync"
	"testing"

	"github.com/chromedp/chromedp"

	"tocsin/cmd/internal/test/testkit"
)

func TestMain(m *testing.M) {
	code := testkit.Main(m)
	if quit != nil {
		quit()
	}
	os.Exit(code)
}

// quit stops the shared browser. It is nil if no test started one.
var quit func()

// browser returns the context of the shared browser, starting it if necessary.
func browser(t *testing.T) context.Context {
	t.Helper()
	program := testkit.NeedTool(t, "chromium")
	ctx, err := start(program)
	if err != nil {
		t.Fatalf("start chromium: %v", err)
	}
	return ctx
}

var (
	starting sync.Mutex
	running  context.Context // guarded by starting
)

func start(program string) (context.Context, error) {
	starting.Lock()
	defer starting.Unlock()
	if running != nil {
		return running, nil
	}
	opts := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(program), chromedp.DisableGPU,
		chromedp.Flag("host-resolver-rules", "MAP *."+domain+" 127.0.0.1"), chromedp.Flag("no-proxy-server", true),
		chromedp.Flag("disable-quic", true), chromedp.Flag("disable-component-update", true)) // avoid traffic to anything but the nodes
	if os.Geteuid() == 0 {
		opts = append(opts, chromedp.NoSandbox) // required when running as root
	}
	ctx, end := chromedp.NewExecAllocator(context.Background(), opts...)
	ctx, cancel := chromedp.NewContext(ctx)
	quit = func() { cancel(); end() }
	if err := chromedp.Do(ctx); err != nil {
		return nil, err
	}
	running = ctx
	return ctx, nil
}
