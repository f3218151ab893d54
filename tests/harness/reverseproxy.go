package harness

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httputil"
)

// ReverseProxy returns a reverse proxy that reads each request's body before it forwards it.
//
// An HTTP/1 server closes the request's body when the response begins. A plain
// httputil.ReverseProxy may still be reading it then, and aborts the response (Go issue 40747).
func ReverseProxy(rewrite func(*httputil.ProxyRequest)) http.Handler {
	proxy := &httputil.ReverseProxy{Rewrite: rewrite}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		proxy.ServeHTTP(w, r)
	})
}
