package main

import (
	"bufio"
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nexixai/agentos/internal/fault"
)

// TestDial_delayed: a command that gets no response says so while it waits.
func TestDial_delayed(t *testing.T) {
	t.Parallel()
	said := make(chan string, 1)
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if line := <-said; !strings.Contains(line, "no response from http://127.0.0.1:") || !strings.Contains(line, "3 times") {
			t.Errorf("while it waits, it says %q", line)
		}
		_, _ = io.WriteString(w, `{"runs":[],"next_cursor":null}`)
	}))
	defer node.Close()
	a := testApp()
	heard, voice := io.Pipe()
	defer voice.Close()
	a.err = voice
	go func() {
		defer close(said)
		line, _ := bufio.NewReader(heard).ReadString('\n')
		said <- line
	}()
	if code := a.run(t.Context(), []string{"runs", "list", "--api-url", node.URL, "--key-file", someKey(t)}); code != exitOK {
		t.Errorf("exit code %d", code)
	}
}

// TestDial_otherName: a certificate without the node's name isn't a matter of whom to trust, so the hint doesn't say that. It happens when the addresses of
// machines have changed.
func TestDial_otherName(t *testing.T) {
	other, err := net.Listen("tcp", "127.0.0.2:0") // the certificate has 127.0.0.1
	if err != nil {
		t.Fatal(err)
	}
	node := httptest.NewUnstartedServer(http.NotFoundHandler())
	_ = node.Listener.Close()
	node.Listener = other
	node.StartTLS()
	defer node.Close()
	ca := filepath.Join(t.TempDir(), "ca.crt")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: node.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	a := testApp()
	var said strings.Builder
	a.err = &said
	code := a.run(t.Context(), []string{"runs", "list", "--api-url", node.URL, "--key-file", someKey(t), "--ca-file", ca})
	if code != exitUnreachable || !strings.Contains(said.String(), "that its certificate has") || strings.Contains(said.String(), "names the certificates to trust") {
		t.Errorf("exit code %d\n%s", code, said.String())
	}
}

func someKey(t *testing.T) string {
	name := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(name, []byte("aos_x\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// TestApp_describe: where a node's message recommends API calls, the command line recommends its commands; advice in a peer's
// message is meant for the peer's own users.
func TestApp_describe(t *testing.T) {
	for said, want := range map[string]string{
		"There is no such agent; see GET /v1/agents for those there are.":                               "There is no such agent; see 'agentos agents list' for those there are (not_found)",
		"globex does not take the run: There is no such agent; see GET /v1/agents for those there are.": "globex does not take the run: There is no such agent (not_found)",
		"No place can take it. Ask POST /v1/federation/routes:explain for each place's reasons.":        "No place can take it. Ask 'agentos routes explain' for each place's reasons (not_found)",
		"There is no such route; see GET /v1/federation/routes for those there are.":                    "There is no such route; see 'agentos routes list' for those there are (not_found)",
		`There is no model "m" that this tenant may use; see GET /v1/models for those there are.`:       `There is no model "m" that this tenant may use; see 'agentos models list' for those there are (not_found)`,
	} {
		if got := new(app).describe(fault.New(fault.NotFound, "%s", said)); got != want {
			t.Errorf("%s\n got %s\nwant %s", said, got, want)
		}
	}
}
