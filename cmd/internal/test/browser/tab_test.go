//go:build system

package browser_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"

	"tocsin/cmd/internal/test/testkit"
)

// waitTimeout limits how long a page may take to show something.
const waitTimeout = 30 * time.Second

// tab is a browser tab with its own cookies.
type tab struct {
	t   *testing.T
	ctx context.Context
	// blockedURL, if set, is a URL that the security policy is expected to block.
	blockedURL string
	// clickedAt is the time that the events of the latest click carried.
	clickedAt time.Time
}

// openTab opens address in a new tab. A script exception or a security policy violation fails the
// test.
func openTab(t *testing.T, address string) *tab {
	t.Helper()
	ctx, closeTab := chromedp.NewContext(browser(t), chromedp.WithNewBrowserContext())
	p := &tab{t: t, ctx: ctx}
	var console []chromedp.ConsoleMessage
	done := make(chan struct{})
	messages := chromedp.Console(ctx)
	go func() {
		defer close(done)
		for m, err := range messages {
			if err != nil {
				return
			}
			console = append(console, m)
		}
	}()
	t.Cleanup(func() {
		closeTab()
		<-done
		for _, m := range console {
			isExpected := p.blockedURL != "" && strings.Contains(fmt.Sprint(m), p.blockedURL)
			if m.IsException() || m.Source == "security" && !isExpected {
				t.Errorf("error in the browser console: %v", m)
			}
		}
	})
	p.resize(1440, 900)
	p.do(call(emulation.SetFocusEmulationEnabled, emulation.SetFocusEmulationEnabledParams{Enabled: true}), chromedp.Navigate(address))
	return p
}

// call returns an action that runs one DevTools protocol command.
func call[P, R any](c cdp.Command[P, R], params P) chromedp.Action[chromedp.Void] {
	return chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
		_, err := cdp.Call(ctx, t, c, params)
		return err
	})
}

func (p *tab) do(actions ...chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, waitTimeout)
	defer cancel()
	if err := chromedp.Do(ctx, actions...); err != nil {
		p.t.Fatalf("%v; page text:\n%s", err, p.innerText("body"))
	}
}

func (p *tab) resize(width, height int64) {
	p.t.Helper()
	p.do(chromedp.EmulateViewport(width, height))
}

// eval returns the string value of a JavaScript expression, or the error text.
func (p *tab) eval(expression string) string {
	text, err := chromedp.Run(p.ctx, chromedp.Evaluate[string](expression, chromedp.EvalAwaitPromise))
	if err != nil {
		return err.Error()
	}
	return text
}

// innerText returns the text of the first element that matches selector.
func (p *tab) innerText(selector string) string {
	return p.eval(fmt.Sprintf("document.querySelector(%q)?.innerText ?? ''", selector))
}

// await waits until a JavaScript expression is true.
func (p *tab) await(description, expression string) {
	p.t.Helper()
	if !testkit.Eventually(waitTimeout, 50*time.Millisecond, func() bool { return p.isTrue(expression) }) {
		p.t.Fatalf("timed out after %v waiting until %s; page text:\n%s", waitTimeout, description, p.innerText("body"))
	}
}

// awaitText waits until an element contains text.
func (p *tab) awaitText(selector, text string) {
	p.t.Helper()
	p.await(selector+" contains "+text, fmt.Sprintf("document.querySelector(%q)?.innerText.includes(%q)", selector, text))
}

// isTrue reports whether a JavaScript expression is true. It returns false while the page loads.
func (p *tab) isTrue(expression string) bool {
	result, err := chromedp.Run(p.ctx, chromedp.Evaluate[bool]("!!("+expression+")"))
	return err == nil && result
}

// click clicks the center of an element with the mouse. The page refuses a click that follows an update or
// another click sooner than a person can react, so the events are dated a second after both.
func (p *tab) click(selector string) {
	p.t.Helper()
	point := p.centerOf(selector)
	if now := time.Now(); now.After(p.clickedAt) {
		p.clickedAt = now
	}
	p.clickedAt = p.clickedAt.Add(time.Second)
	p.clickAt(point, p.clickedAt)
}

// clickAt clicks a point of the screen, with events that have the given time.
func (p *tab) clickAt(point [2]float64, at time.Time) {
	p.t.Helper()
	seconds := input.TimeSinceEpoch(float64(at.UnixMilli()) / 1000)
	for _, kind := range []input.DispatchMouseEventType{"mousePressed", "mouseReleased"} {
		p.do(call(input.DispatchMouseEvent, input.DispatchMouseEventParams{
			Type: kind, X: point[0], Y: point[1], Button: "left", ClickCount: 1, Timestamp: seconds,
		}))
	}
}

// centerOf scrolls an element into view, and returns the coordinates of its center.
func (p *tab) centerOf(selector string) [2]float64 {
	p.t.Helper()
	p.awaitElement(selector)
	at, err := chromedp.Run(p.ctx, chromedp.Evaluate[[2]float64](fmt.Sprintf(`(() => {
		const e = document.querySelector(%q);
		e.scrollIntoView({block: "nearest"});
		const r = e.getBoundingClientRect();
		return [r.x + r.width / 2, r.y + r.height / 2];
	})()`, selector)))
	if err != nil {
		p.t.Fatal(err)
	}
	return at
}

func (p *tab) focus(selector string) {
	p.t.Helper()
	p.awaitElement(selector)
	p.eval(fmt.Sprintf("document.querySelector(%q).focus(); ''", selector))
}

// awaitElement waits until the page has loaded and has an element.
func (p *tab) awaitElement(selector string) {
	p.t.Helper()
	p.await("the page has "+selector, fmt.Sprintf(`document.readyState == "complete" && document.querySelector(%q)`, selector))
}

// write pastes text into a field. A trailing "\r" presses Enter.
func (p *tab) write(selector, text string) {
	p.t.Helper()
	line, pressEnter := strings.CutSuffix(text, "\r")
	p.focus(selector)
	p.do(call(input.InsertText, input.InsertTextParams{Text: line}))
	if pressEnter {
		p.press("\r")
	}
}

// press sends keys to the focused element, one after the other.
func (p *tab) press(keys string) {
	p.t.Helper()
	for _, r := range keys {
		key, text := string(r), string(r)
		if r == '\r' {
			key = "Enter"
		} else if r < ' ' || r > '~' { // not a printable character
			p.do(chromedp.KeyEvent(key))
			continue
		}
		// KeyEvent would type the character even if the page prevents the default action.
		p.do(call(input.DispatchKeyEvent, input.DispatchKeyEventParams{Type: input.DispatchKeyEventTypeKeyDown, Key: key, Text: text}),
			call(input.DispatchKeyEvent, input.DispatchKeyEventParams{Type: input.DispatchKeyEventTypeKeyUp, Key: key}))
	}
}
