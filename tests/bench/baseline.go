package main

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"time"
)

// fsyncs writes n records of size bytes to a new file in dir, each followed by fdatasync, and returns the duration of each
// pair. This is the minimum cost of a durable acknowledgement.
func fsyncs(dir string, n, size int) ([]time.Duration, error) {
	f, err := os.CreateTemp(dir, "fdatasync-")
	if err != nil {
		return nil, err
	}
	defer os.Remove(f.Name())
	defer f.Close()
	record := bytes.Repeat([]byte{'x'}, size)
	took := make([]time.Duration, n)
	for i := range took {
		begun := time.Now()
		if _, err := f.Write(record); err != nil {
			return nil, err
		}
		if err := syscall.Fdatasync(int(f.Fd())); err != nil {
			return nil, err
		}
		took[i] = time.Since(begun)
	}
	return took, nil
}

// baselineServer runs the two baselines that need a server: an echo of POSTs, and a hub that shares one log among all followers. It
// prints its address and serves until standard input is closed.
func baselineServer() error {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /echo", echo)
	h := newHub()
	mux.HandleFunc("POST /hub", h.publish)
	mux.HandleFunc("GET /hub", h.follow)
	return serveUntilEOF(mux)
}

func echo(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(body)
}

// hub is a minimal fan-out of a log: bytes in memory and a notification channel.
type hub struct {
	mu    sync.Mutex
	bell  chan struct{}
	log   []byte
	count int
	final bool
}

func newHub() *hub { return &hub{bell: make(chan struct{})} }

// publish appends one frame. ?final=1 also ends the log; ?reset=1 clears it instead.
func (h *hub) publish(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	h.mu.Lock()
	if r.URL.Query().Has("reset") {
		h.log, h.count, h.final = nil, 0, false
	} else {
		h.count++
		h.log = append(h.log, "id: "+strconv.Itoa(h.count)+"\nevent: agentos.event\ndata: "...)
		h.log = append(h.log, body...)
		h.log = append(h.log, "\n\n"...)
		h.final = r.URL.Query().Has("final")
		close(h.bell)
		h.bell = make(chan struct{})
	}
	h.mu.Unlock()
	w.WriteHeader(http.StatusNoContent)
}

func (h *hub) follow(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/event-stream")
	rc := http.NewResponseController(w)
	_, _ = w.Write([]byte("retry: 1000\n\n"))
	_ = rc.Flush()
	at := 0
	for {
		h.mu.Lock()
		news, bell, final := h.log[min(at, len(h.log)):], h.bell, h.final
		h.mu.Unlock()
		if len(news) > 0 {
			if _, err := w.Write(news); err != nil || rc.Flush() != nil {
				return
			}
			at += len(news)
			continue
		}
		if final {
			return
		}
		select {
		case <-bell:
		case <-r.Context().Done():
			return
		}
	}
}

// baselineFile measures fdatasync in dir, in its own process.
func baselineFile(dir string) error {
	took, err := fsyncs(filepath.Clean(dir), 300, 1024)
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(result{Took: took})
}

// proof holds the file names of a certificate, its key and the CA, which both sides of a mutual TLS baseline use.
type proof struct{ Cert, Key, CA string }

// conf returns the TLS settings common to both sides, which are those of the federation listener, and the CA pool.
func (p *proof) conf() (*tls.Config, *x509.CertPool, error) {
	cert, err := tls.LoadX509KeyPair(p.Cert, p.Key)
	if err != nil {
		return nil, nil, err
	}
	pem, err := os.ReadFile(p.CA)
	if err != nil {
		return nil, nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		return nil, nil, fmt.Errorf("no certificate in %s", p.CA)
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true, NextProtos: []string{"http/1.1"}, Certificates: []tls.Certificate{cert},
	}, pool, nil
}

func (p *proof) client() (*tls.Config, error) {
	conf, pool, err := p.conf()
	if err != nil {
		return nil, err
	}
	conf.InsecureSkipVerify = true // the certificate has no host name; the chain is verified below
	conf.VerifyConnection = func(cs tls.ConnectionState) error {
		_, err := cs.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: pool})
		return err
	}
	return conf, nil
}

// baselineTLS runs a baseline server that echoes POSTs over mutual TLS. It prints its address and serves until standard input is
// closed.
func baselineTLS(p proof) error {
	conf, pool, err := p.conf()
	if err != nil {
		return err
	}
	conf.ClientAuth, conf.ClientCAs = tls.RequireAndVerifyClientCert, pool
	l, err := tls.Listen("tcp", "127.0.0.1:0", conf)
	if err != nil {
		return err
	}
	server := &http.Server{Handler: http.HandlerFunc(echo)}
	fmt.Println(l.Addr())
	go func() { _ = server.Serve(l) }()
	_, _ = io.Copy(io.Discard, os.Stdin)
	return server.Close()
}
