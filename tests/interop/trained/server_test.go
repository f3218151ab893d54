package trained_test

import (
	"fmt"
	"os/exec"
	"strconv"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/ports"
)

// llamaServer is a running llama-server.
type llamaServer struct {
	*harness.Process
	url string // the base URL of a backend
}

// serve starts llama-server with one thread and an empty environment, and waits until it is healthy.
func serve(t *testing.T, modelPath string, flags ...string) llamaServer {
	t.Helper()
	port, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	return serveAt(t, port, modelPath, flags...)
}

// serveAt is like serve with a given port, such as that of a server that has been stopped.
func serveAt(t *testing.T, port int, modelPath string, flags ...string) llamaServer {
	t.Helper()
	program, err := exec.LookPath("llama-server")
	if err != nil {
		t.Fatal(err)
	}

	home := t.TempDir()
	argv := []string{
		"env", "-i", "HOME=" + home, program, "--offline", "--no-ui", "--host", "127.0.0.1", "--port", strconv.Itoa(port),
		"-t", "1", "-m", modelPath,
	}
	process := starter.Launch(t, home, nil, append(argv, flags...))

	client := harness.NewClient(fmt.Sprintf("http://127.0.0.1:%d", port), "")
	defer client.Close()
	healthy := func() bool {
		answer, err := client.Try(t.Context(), "GET", "/health", nil)
		return err == nil && answer.Status == 200
	}
	if !harness.Poll(2*time.Minute, 20*time.Millisecond, healthy) {
		t.Fatalf("llama-server didn't start:\n%s", process.Output())
	}
	return llamaServer{Process: process, url: client.Base + "/v1"}
}
