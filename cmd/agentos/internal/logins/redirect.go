package logins

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os/exec"
	"runtime"
	"time"
)

// AwaitRedirect passes the address that begin returns to show, and returns the parameters with which
// a browser comes back to a port of this machine; 0 means a free one.
func AwaitRedirect(
	ctx context.Context, port uint16, begin func(redirect string) (address, state string, err error), show func(address string),
) (url.Values, error) {
	ln, err := new(net.ListenConfig).Listen(ctx, "tcp", fmt.Sprintf("127.0.0.1:%d", port))
	if err != nil {
		return nil, err
	}
	defer ln.Close()
	address, state, err := begin("http://" + ln.Addr().String() + "/")
	if err != nil {
		return nil, err
	}
	back := make(chan url.Values, 1)
	server := &http.Server{ReadHeaderTimeout: 10 * time.Second, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if q := r.URL.Query(); r.URL.Path == "/" && q.Get("state") == state { // anybody on this machine can ask
			select {
			case back <- q:
			default:
			}
			w.Header().Set("Content-Type", "text/html; charset=utf-8")
			_, _ = w.Write([]byte(redirectPage(q)))
			return
		}
		http.NotFound(w, r)
	})}
	served := make(chan error, 1)
	go func() { served <- server.Serve(ln) }()
	defer func() {
		stop, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second) // so that the page arrives
		defer cancel()
		_ = server.Shutdown(stop)
		_ = server.Close()
		<-served
	}()
	show(address)
	select {
	case q := <-back:
		return q, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-time.After(10 * time.Minute):
		return nil, errors.New("sign-in timed out after 10 minutes")
	}
}

// redirectPage returns the page for a browser that comes back with the parameters q. It shows none
// of them, since they are another server's text.
func redirectPage(q url.Values) string {
	text := "You can close this page and return to the command line."
	if q.Get("error") != "" {
		text = "The login was denied or has failed. The command line shows the reason."
	}
	return "<!doctype html><title>AgentOS</title><main>" + text + "</main>"
}

// OpenBrowser opens an address in the browser that people use.
func OpenBrowser(ctx context.Context, address string) error {
	program := "xdg-open"
	if runtime.GOOS == "darwin" {
		program = "open"
	}
	return exec.CommandContext(ctx, program, address).Run()
}
