package notify_test

import (
	"net/http"
	"testing"

	"tocsin/dispatcher/config"
)

func TestTemplatedURLIsEscaped(t *testing.T) {
	uris := make(chan string, 4)
	s := newSink(t, func(_ http.ResponseWriter, r *http.Request) { uris <- r.RequestURI })
	url := s.URL + `/{{ "90%#" }}/a%2Fb?q={{ "x y\nz" }}`
	is := build(t, webhookYAML("{url: '"+url+"'}"), config.Options{})
	if r := is[0].Send(t.Context(), message()); r.Err != nil {
		t.Fatal(r.Err)
	}
	if got, want := <-uris, "/90%25%23/a%2Fb?q=x%20y%0Az"; got != want {
		t.Errorf("requested %s, want %s", got, want)
	}
}
