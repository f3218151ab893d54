package main

import (
	"bufio"
	"crypto/tls"
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/tests/harness"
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
	a.Err = voice
	go func() {
		defer close(said)
		line, _ := bufio.NewReader(heard).ReadString('\n')
		said <- line
	}()
	if code := a.Run(t.Context(), []string{"runs", "list", "--api-url", node.URL, "--key-file", someKey(t)}); code != cli.ExitOK {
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
	a.Err = &said
	code := a.Run(t.Context(), []string{"runs", "list", "--api-url", node.URL, "--key-file", someKey(t), "--ca-file", ca})
	if code != cli.ExitUnreachable || !strings.Contains(said.String(), "listed in the node's certificate") || strings.Contains(said.String(), "specify the trusted CA certificates") {
		t.Errorf("exit code %d\n%s", code, said.String())
	}
}

// TestDial_hostNameOnly: public CAs don't certify 127.0.0.1, where the admin listener is. A trusted
// certificate for the cluster's host counts there, and no other.
func TestDial_hostNameOnly(t *testing.T) {
	t.Parallel()
	config := t.TempDir()
	ca, otherCA := harness.NewAuthority(t, "web.example"), harness.NewAuthority(t, "other.example")
	certificate := ca.Issue(t, harness.Identity{Hosts: []string{"a.acme.example"}})
	leafFile := filepath.Join(t.TempDir(), "api.crt")
	leaf := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Certificate[0]})
	if err := os.WriteFile(leafFile, leaf, 0o600); err != nil {
		t.Fatal(err)
	}

	node := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"tenants":[]}`)
	}))
	node.TLS = &tls.Config{Certificates: []tls.Certificate{*certificate}}
	node.StartTLS()
	defer node.Close()

	for _, c := range []struct {
		name, host, caFile string
		want               int
	}{
		{"host of the context", "a.acme.example", ca.CertFile, 0},
		{"name in the CA file", "127.0.0.1", leafFile, 0},
		{"another host", "b.acme.example", ca.CertFile, cli.ExitUnreachable},
		{"another CA", "a.acme.example", otherCA.CertFile, cli.ExitUnreachable},
	} {
		run := func(want int, args ...string) {
			var said strings.Builder
			a := testApp()
			a.Err = &said
			a.LookupEnv = func(name string) (string, bool) { return config, name == "XDG_CONFIG_HOME" }
			if got := a.Run(t.Context(), args); got != want {
				t.Errorf("%s: %v: got exit code %d, want %d\n%s", c.name, args, got, want, said.String())
			}
		}
		run(0, "contexts", "put", "acme", "--api-url", "https://"+c.host, "--ca-file", c.caFile,
			"--admin-url", node.URL, "--admin-key-file", someKey(t))
		run(c.want, "tenants", "list", "--context", "acme")
	}
}

func someKey(t *testing.T) string {
	name := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(name, []byte("aos_x\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}
