package main

import (
	"bytes"
	"testing"
)

func TestDocsDoNotDependOnTheBuilder(t *testing.T) {
	want, err := docs()
	noError(t, err)
	for _, name := range []string{"SUDO_USER", "TOCSIN_ADDRESS", "TOCSIN_TOKEN_FILE", "KUBERNETES_SERVICE_HOST"} {
		t.Setenv(name, "builder")
	}
	got, err := docs()
	noError(t, err)
	for i, d := range got {
		if !bytes.Equal(d.Text, want[i].Text) {
			t.Errorf("%s depends on the environment", d.Name)
		}
	}
}
