package main

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"time"
)

// modelFault is how a model server treats chat calls. It completes the sentence "the primary …".
type modelFault string

const (
	noFault    modelFault = "is healthy"
	returns500 modelFault = "returns 500"
	closes     modelFault = "closes connections"
	noCredit   modelFault = "has no credit"
	failsHalf  modelFault = "fails half its calls"
	hangs      modelFault = "hangs"
	takes4s    modelFault = "takes 4 s"
)

func modelFaults() []modelFault {
	return []modelFault{noFault, returns500, closes, noCredit, failsHalf, hangs, takes4s}
}

// serveFaulty starts a model server that answers in 0.2 s unless its fault prevents that, and returns its address.
func (b *bench) serveFaulty(fault modelFault) (addr string) {
	models := new(fakeModels).handler()

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost || fault.admit(w, r) {
			models.ServeHTTP(w, r)
		}
	}))

	b.stage.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	return server.Listener.Addr().String()
}

// admit delays a chat call, and reports whether it is then answered.
func (f modelFault) admit(w http.ResponseWriter, r *http.Request) bool {
	body, _ := io.ReadAll(r.Body) // only then does the server notice a caller that leaves
	r.Body = io.NopCloser(bytes.NewReader(body))

	refuse := func(status int, code string) bool {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		fmt.Fprintf(w, `{"error":{"message":%q,"type":%[1]q,"code":%[1]q}}`, code)
		return false
	}

	latency := 200 * time.Millisecond
	switch f {
	case returns500:
		return refuse(http.StatusInternalServerError, "server_error")
	case failsHalf:
		if rand.IntN(2) == 0 {
			return refuse(http.StatusInternalServerError, "server_error")
		}
	case noCredit:
		return refuse(http.StatusTooManyRequests, "insufficient_quota")
	case closes:
		panic(http.ErrAbortHandler) // net/http closes the connection without a response
	case hangs:
		latency = time.Hour
	case takes4s:
		latency = 4 * time.Second
	}

	select {
	case <-time.After(latency):
		return true
	case <-r.Context().Done():
		return false
	}
}
