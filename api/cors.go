package api

import (
	"net/http"
	"slices"
	"strings"
)

// browserPages lets web pages of the allowed origins call h from a browser (WHATWG Fetch, section 3.3). An origin is a scheme, a host and
// maybe a port; "*" allows all. That is safe as far as browsers go, because they never add a credential by themselves here: a page has to
// know a key. The requested headers are allowed as they are: OpenAI's clients send many of their own.
func (s *Server) browserPages(h http.Handler) http.Handler {
	if len(s.o.AllowedOrigins) == 0 {
		return h
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		header := w.Header()
		header.Add("Vary", "Origin")
		origin := r.Header.Get("Origin")
		if origin == "" || !s.allowsOrigin(origin) {
			h.ServeHTTP(w, r)
			return
		}
		header.Set("Access-Control-Allow-Origin", origin)
		if method := r.Header.Get("Access-Control-Request-Method"); r.Method == http.MethodOptions && method != "" {
			header.Add("Vary", "Access-Control-Request-Headers")
			header.Set("Access-Control-Allow-Methods", "GET, HEAD, POST, PUT, PATCH, DELETE")
			if asked := r.Header.Values("Access-Control-Request-Headers"); len(asked) > 0 {
				header.Set("Access-Control-Allow-Headers", strings.Join(asked, ", "))
			}
			header.Set("Access-Control-Max-Age", "600")
			w.WriteHeader(http.StatusNoContent)
			return
		}
		header.Set("Access-Control-Expose-Headers", "*")
		h.ServeHTTP(w, r)
	})
}

func (s *Server) allowsOrigin(origin string) bool {
	return slices.ContainsFunc(s.o.AllowedOrigins, func(a string) bool { return a == "*" || strings.EqualFold(a, origin) })
}
