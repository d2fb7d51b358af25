// Package browser holds the tests of the web pages: Chromium looks at three real nodes, as
// people on call do. What the server writes is tested in httpapi/ui; here is what needs a
// script, a keyboard, a cookie or a node that dies.
//
// A test fails if the page's script fails or the page's own policy refuses something. With
// TOCSIN_PICTURES=FOLDER, TestPages leaves pictures of all pages there.
//
// The package has no code besides its tests.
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

// quit ends the browser of all tests; nil if none needed it.
var quit func()

// browser starts the one browser of all tests.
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
		chromedp.Flag("disable-quic", true), chromedp.Flag("disable-component-update", true)) // it is to speak to the nodes only
	if os.Geteuid() == 0 {
		opts = append(opts, chromedp.NoSandbox) // it does not start as root otherwise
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
