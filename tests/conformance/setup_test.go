package conformance_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/hex"
	"io"
	"net"
	"net/http"
	"testing"
)

// setUp hands a member the files of a new node at its socket, and fetches them at its cluster address. It
// follows the wire contract only, and uses none of the node's code.
func (w *world) setUp(t *testing.T, owner, joins *listenerClient, addr string) {
	t.Helper()
	const creating, fetching = "POST /v1/admin:setup", "POST /v1/cluster:setup"

	host, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer host.Close()

	key := make([]byte, 32)
	owner.want(t, 400, creating, request{body: object{}}, "")
	owner.want(t, 201, creating, request{body: object{
		"token_id": "t1", "stack_id": "stk_set_up", "host": host.Addr().String(), "ttl_seconds": 600, "key": key, "files": []byte("files"),
	}}, "")
	joins.want(t, 400, fetching, request{body: "[]"}, "")
	joins.want(t, 401, fetching, request{body: object{"token_id": "t1", "proof": "00"}}, "")

	conn, err := tls.Dial("tcp", addr, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"agentos-join/1"}})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	state := conn.ConnectionState()
	binding, err := state.ExportKeyingMaterial("EXPORTER-agentos-join", nil, 32)
	if err != nil {
		t.Fatal(err)
	}
	proof := func(kind string, facts ...string) string {
		return hex.EncodeToString(tag(key, append([]string{"agentos join proof 1: " + kind, string(binding)}, facts...)...))
	}

	go func() { // ends when host is closed
		callback, err := host.Accept()
		if err != nil {
			return
		}
		defer callback.Close()

		_, _ = io.ReadFull(callback, make([]byte, len("agentos-setup/1\n")))
		_, _ = io.WriteString(callback, proof("host"))
	}()

	at := &listenerClient{world: w, base: "https://" + addr, http: &http.Client{Timeout: soon, Transport: &http.Transport{
		DisableKeepAlives: true, DialTLSContext: func(context.Context, string, string) (net.Conn, error) { return conn, nil },
	}}}
	a := at.want(t, 200, fetching, request{body: object{"token_id": "t1", "proof": proof("receiver", "false")}}, "")
	if a.Str("proof") != proof("sender", a.Str("join_secret")) || a.Str("files") != "ZmlsZXM=" {
		t.Errorf("%s: got %s, want the files and their proof", fetching, a.Body)
	}
}

// announceSealKey announces a key that no member gets, so the cluster keeps its own.
func announceSealKey(t *testing.T, owner *listenerClient) {
	t.Helper()
	const announcing = "POST /v1/admin:rekey"
	key, other := bytes.Repeat([]byte{1}, 32), bytes.Repeat([]byte{2}, 32)

	owner.want(t, 400, announcing, request{body: object{"seal_key": key[1:]}}, "")
	owner.want(t, 200, announcing, request{body: object{"seal_key": key, "force": true, "issue_join_secret": true}}, "")
	owner.want(t, 409, announcing, request{body: object{"seal_key": other}}, "")
}
