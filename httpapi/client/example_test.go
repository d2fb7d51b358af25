package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"time"

	"tocsin/httpapi/client"
)

// This example lists the critical alerts of a three-node cluster. It works as long as any node is up.
func Example() {
	c, err := client.New("node1:9093,node2:9093,node3:9093", client.Options{Token: os.Getenv("TOKEN")})
	if err != nil {
		log.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()

	alerts, err := c.Alerts(ctx, client.AlertQuery{Active: true, Filter: []string{`severity="critical"`}})
	if err != nil {
		log.Print(err)
		return
	}
	for _, a := range alerts {
		fmt.Println(a.Labels["alertname"], "since", a.StartsAt)
	}
}

func ExampleClient_PutSilence() {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"silenceID":"2080c5a1"}`)
	}))
	defer node.Close()
	c, err := client.New(node.URL, client.Options{})
	if err != nil {
		log.Print(err)
		return
	}

	now := time.Now()
	id, err := c.PutSilence(context.Background(), client.Silence{
		Matchers:  []client.Matcher{{Name: "instance", Value: "db1"}},
		StartsAt:  now,
		EndsAt:    now.Add(2 * time.Hour),
		CreatedBy: "ann",
		Comment:   "replacing a disk",
	})
	fmt.Println(id, err)
	// Output: 2080c5a1 <nil>
}

func ExampleIsNoQuorum() {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprint(w, `{"error":"no quorum: the cluster has no leader","hint":"start the missing nodes"}`)
	}))
	defer node.Close()
	c, err := client.New(node.URL, client.Options{})
	if err != nil {
		log.Print(err)
		return
	}

	err = c.RevokeToken(context.Background(), "ci")
	if apiErr, ok := errors.AsType[*client.Error](err); ok && client.IsNoQuorum(err) {
		fmt.Println(apiErr.Status, apiErr.Hint)
	}
	// Output: 503 start the missing nodes
}
