// Package browser tests the web UI in Chromium against real nodes. It covers behavior that needs
// JavaScript, a keyboard, a cookie or a failing node. Package httpapi/ui tests the rendered HTML.
//
// A script exception or a Content Security Policy violation fails a test. With
// TOCSIN_PICTURES=DIR, the tests save screenshots in DIR.
package browser
