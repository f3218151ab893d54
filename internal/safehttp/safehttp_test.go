package safehttp_test

import (
	"compress/gzip"
	"context"
	"encoding/binary"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/safehttp"
)

func TestPublic(t *testing.T) {
	for _, s := range []string{
		"127.0.0.1", "127.9.9.9", "0.0.0.0", "10.1.2.3", "172.16.0.1", "192.168.1.1", "169.254.169.254", "100.100.100.200", "224.0.0.1",
		"255.255.255.255", "::", "::1", "fe80::1", "fe80::1%eth0", "fc00::1", "fd00:ec2::254", "::ffff:127.0.0.1", "::ffff:169.254.169.254",
		"::7f00:1", "64:ff9b::a9fe:a9fe", "2002:7f00:1::", "ff02::1", "168.63.129.16", "192.0.0.192",
	} {
		if safehttp.Public(netip.MustParseAddr(s)) {
			t.Errorf("%s is taken for public", s)
		}
	}
	for _, s := range []string{"1.1.1.1", "8.8.8.8", "172.32.0.1", "2606:4700:4700::1111"} {
		if !safehttp.Public(netip.MustParseAddr(s)) {
			t.Errorf("%s is taken for not public", s)
		}
	}
}

// allowing returns options that let a Client reach networks.
func allowing(t *testing.T, networks ...string) safehttp.Options {
	t.Helper()
	o := safehttp.Options{Setting: "the setting"}
	for _, s := range networks {
		n, err := safehttp.ParseNetwork(s)
		if err != nil {
			t.Fatal(err)
		}
		o.Allow = append(o.Allow, n)
	}
	return o
}

func get(t *testing.T, c *safehttp.Client, url string) (*http.Response, error) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := c.Do(req)
	if err == nil {
		t.Cleanup(func() { _ = resp.Body.Close() })
	}
	return resp, err
}

// loopback answers every question for a name with 127.0.0.1, and asks no server for that.
func loopback() *net.Resolver { return resolving([4]byte{127, 0, 0, 1}) }

// resolving is like loopback for any address.
func resolving(ip [4]byte) *net.Resolver {
	return &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		ours, theirs := net.Pipe()
		go answer(theirs, ip)
		return ours, nil
	}}
}

// answer answers one DNS question over a stream, as RFC 1035 describes it.
func answer(conn net.Conn, ip [4]byte) {
	defer conn.Close()
	var size uint16
	if binary.Read(conn, binary.BigEndian, &size) != nil {
		return
	}
	question := make([]byte, size)
	if _, err := io.ReadFull(conn, question); err != nil {
		return
	}
	var m dnsmessage.Message
	if m.Unpack(question) != nil {
		return
	}
	m.Response, m.Additionals = true, nil
	if asked := m.Questions[0]; asked.Type == dnsmessage.TypeA {
		m.Answers = []dnsmessage.Resource{{Header: dnsmessage.ResourceHeader{Name: asked.Name, Class: asked.Class, TTL: 1}, Body: &dnsmessage.AResource{A: ip}}}
	}
	reply, err := m.AppendPack(make([]byte, 2))
	if err != nil {
		return
	}
	binary.BigEndian.PutUint16(reply, uint16(len(reply)-2))
	_, _ = conn.Write(reply)
}

// TestClient_Do_refuses: whatever a URL calls this machine, and whatever a name turns out to mean, nothing connects to it.
// Requirements: A4, Q3.
func TestClient_Do_refuses(t *testing.T) {
	hit := false
	srv := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { hit = true }))
	defer srv.Close()
	port := srv.URL[strings.LastIndexByte(srv.URL, ':'):]
	c := safehttp.New(safehttp.Options{Resolver: loopback()})
	defer c.Close()
	for _, host := range []string{"127.0.0.1", "localhost", "[::1]", "[::ffff:127.0.0.1]", "0x7f000001", "shop.example"} {
		if _, err := get(t, c, "http://"+host+port+"/"); !fault.Is(err, fault.Forbidden) {
			t.Errorf("%s: %v", host, err)
		}
	}
	for _, host := range []string{"127.1", "2130706433", "0177.0.0.1", "127.0.0.1."} { // which other programs take for addresses
		if _, err := get(t, c, "http://"+host+port+"/"); err == nil {
			t.Errorf("%s has an answer", host)
		}
	}
	for _, url := range []string{"file:///etc/passwd", "gopher://127.0.0.1/", "http:///", "http://user:pass@127.0.0.1/"} {
		if _, err := get(t, c, url); !fault.Is(err, fault.InvalidRequest) {
			t.Errorf("%s: %v", url, err)
		}
	}
	if hit {
		t.Error("a request reached the server on loopback")
	}
	allowed := allowing(t, "127.0.0.1")
	allowed.Resolver = loopback()
	c = safehttp.New(allowed)
	defer c.Close()
	if _, err := get(t, c, "http://shop.example"+port+"/"); err != nil || !hit {
		t.Errorf("the same name, where the operator allows its address: %v", err)
	}
}

func TestClient_Do_redirectInside(t *testing.T) {
	inside := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the inner server was asked") }))
	defer inside.Close()
	loop := ""
	outside := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		target := strings.Replace(inside.URL, "127.0.0.1", "127.0.0.2", 1)
		if r.URL.Path == "/loop" {
			target = loop
		}
		http.Redirect(w, r, target, http.StatusFound)
	}))
	defer outside.Close()
	loop = outside.URL + "/loop"
	c := safehttp.New(allowing(t, "127.0.0.1"))
	defer c.Close()
	if _, err := get(t, c, outside.URL); !fault.Is(err, fault.Forbidden) {
		t.Errorf("a redirect to a refused address: %v, want forbidden", err)
	}
	if _, err := get(t, c, loop); !fault.Is(err, fault.Unavailable) {
		t.Errorf("endless redirects: %v", err)
	}
}

func TestClient_Do_boundsTheBody(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/bomb" { // a megabyte of zeros, compressed to a few bytes
			w.Header().Set("Content-Encoding", "gzip")
			z := gzip.NewWriter(w)
			_, _ = z.Write(make([]byte, 1<<20))
			_ = z.Close()
			return
		}
		_, _ = io.WriteString(w, "small")
	}))
	defer srv.Close()
	o := allowing(t, "127.0.0.1")
	o.MaxBody = 1000
	c := safehttp.New(o)
	defer c.Close()
	resp, err := get(t, c, srv.URL)
	if err != nil {
		t.Fatal(err)
	}
	if body, err := io.ReadAll(resp.Body); err != nil || string(body) != "small" {
		t.Errorf("a small answer: %q, %v", body, err)
	}
	resp, err = get(t, c, srv.URL+"/bomb")
	if err != nil {
		t.Fatal(err)
	}
	if body, err := io.ReadAll(resp.Body); len(body) != 1000 || !fault.Is(err, fault.PayloadTooLarge) {
		t.Errorf("a bomb gave %d bytes and %v", len(body), err)
	}
}
