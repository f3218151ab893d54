package main

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// The models of the fake server. Each name selects a behaviour.
const (
	chatModel   = "chat"   // answers at once
	smallModel  = "small"  // the same, with a context of 16,000 tokens
	threeModel  = "three"  // calls the first tool once, then answers
	pacedModel  = "paced"  // the same, and takes pacedTime for each answer
	loopModel   = "loop"   // calls the first tool loopTurns times, with loopBytes of arguments
	streamModel = "stream" // streams streamTokens tokens, one every streamPause
	slowModel   = "slow"   // never answers

	countedModel = "gpt-4.1" // answers at once, and has a vocabulary that the node knows
)

const (
	pacedTime    = 600 * time.Millisecond
	loopTurns    = 20
	loopBytes    = 4 << 10
	streamTokens = 100
	streamPause  = 20 * time.Millisecond
)

// fakeModels is a server of OpenAI's chat completions. It searches a request instead of decoding it,
// to take little CPU time from the node on the same machine.
type fakeModels struct {
	calls atomic.Int64
	held  atomic.Int64 // calls of slowModel in progress
}

func (f *fakeModels) handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /v1/models", func(w http.ResponseWriter, _ *http.Request) {
		list := []string{fmt.Sprintf(`{"id":%q,"object":"model","max_model_len":16000}`, smallModel)}
		for _, name := range []string{chatModel, threeModel, pacedModel, loopModel, streamModel, slowModel, countedModel} {
			list = append(list, fmt.Sprintf(`{"id":%q,"object":"model","max_model_len":1000000}`, name))
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"object":"list","data":[%s]}`, strings.Join(list, ","))
	})
	mux.HandleFunc("POST /v1/chat/completions", f.complete)
	mux.HandleFunc("POST /paced", func(w http.ResponseWriter, _ *http.Request) { // a tool
		time.Sleep(pacedTime)
		fmt.Fprint(w, `{"text":"hello"}`)
	})
	mux.HandleFunc("GET /held", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, f.held.Load()) })
	return mux
}

func (f *fakeModels) complete(w http.ResponseWriter, r *http.Request) {
	body := make([]byte, max(r.ContentLength, 0))
	if _, err := io.ReadFull(r.Body, body); err != nil {
		return
	}
	out := completion{w: w, streamed: bytes.Contains(body, []byte(`"stream":true`)), inputTokens: len(body) / 4}
	results := bytes.Count(body, []byte(`"role":"tool"`))

	name := field(body, `"model":"`)
	if name == pacedModel {
		time.Sleep(pacedTime)
		name = threeModel
	}

	switch {
	case name == threeModel && results < 1:
		out.toolCall(f.calls.Add(1), field(body, `"function":{"name":"`), "hello")
	case name == loopModel && results < loopTurns:
		n := f.calls.Add(1)
		out.toolCall(n, field(body, `"function":{"name":"`), ledgerText(n, loopBytes))
	case name == streamModel:
		out.tokens(r)
	case name == slowModel:
		f.held.Add(1)
		<-r.Context().Done()
		f.held.Add(-1)
	default:
		out.finish(`{"role":"assistant","content":"Done."}`, "stop")
	}
}

// completion writes one answer, streamed or whole.
type completion struct {
	w           http.ResponseWriter
	streamed    bool
	inputTokens int
}

const chunkStart = `data: {"id":"chatcmpl-1","object":"chat.completion.chunk","created":1,"model":"m","choices":`

func (c completion) toolCall(n int64, tool, text string) {
	const message = `{"role":"assistant","tool_calls":[{"index":0,"id":"call_%d","type":"function",` +
		`"function":{"name":%q,"arguments":%q}}]}`
	c.finish(fmt.Sprintf(message, n, tool, `{"text":`+strconv.Quote(text)+`}`), "tool_calls")
}

func (c completion) tokens(r *http.Request) {
	c.w.Header().Set("Content-Type", "text/event-stream")
	tick := time.NewTicker(streamPause)
	defer tick.Stop()
	for i := range streamTokens {
		select {
		case <-tick.C:
		case <-r.Context().Done():
			return
		}
		_, _ = io.WriteString(c.w, chunkStart+`[{"index":0,"delta":{"content":"`+streamToken(i)+`"},"finish_reason":null}]}`+"\n\n")
		_ = http.NewResponseController(c.w).Flush()
	}
	c.finish(`{}`, "stop")
}

func (c completion) finish(message, reason string) {
	usage := fmt.Sprintf(`{"prompt_tokens":%d,"completion_tokens":10,"total_tokens":%d}`, c.inputTokens, c.inputTokens+10)
	if !c.streamed {
		c.w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(c.w, `{"id":"chatcmpl-1","object":"chat.completion","created":1,"model":"m",`+
			`"choices":[{"index":0,"message":%s,"finish_reason":%q}],"usage":%s}`, message, reason, usage)
		return
	}
	c.w.Header().Set("Content-Type", "text/event-stream")
	fmt.Fprintf(c.w, "%s[{\"index\":0,\"delta\":%s,\"finish_reason\":%q}]}\n\n", chunkStart, message, reason)
	fmt.Fprintf(c.w, "%s[],\"usage\":%s}\n\ndata: [DONE]\n\n", chunkStart, usage)
}

// ledgerText returns size bytes of text with numbers, which differs for each seed.
func ledgerText(seed int64, size int) string {
	var b strings.Builder
	for i := seed * 100; b.Len() < size; i++ {
		fmt.Fprintf(&b, "Order %d has %d items at %d.%02d each, and ships in week %d. ", i, i%17+1, i%400, i%100, i%52+1)
	}
	return b.String()[:size]
}

// bareProxy is the baseline of the gateway: a reverse proxy that doesn't look at bodies.
func bareProxy(upstream string) http.Handler {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: upstream})
	proxy.Transport = &http.Transport{MaxIdleConnsPerHost: 256}
	return proxy
}

// serveUntilEOF prints its address and serves until standard input is closed.
func serveUntilEOF(handler http.Handler) error {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	server := &http.Server{Handler: handler}
	fmt.Println(l.Addr())
	go func() { _ = server.Serve(l) }()
	_, _ = io.Copy(io.Discard, os.Stdin)
	return server.Close()
}
