package main

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

const (
	// liteLLMKey is the proxy's master key. Without a database, it is the only key that callers can have.
	liteLLMKey = "sk-benchmark-in-a-network-namespace"
	// liteLLMConfig is the proxy's configuration, without the model's name and its server's address.
	// It names a model of LiteLLM's price list, because calls of an unknown one are slower.
	liteLLMConfig = `model_list:
  - model_name: %[1]s
    litellm_params: {model: openai/gpt-4o-mini, api_base: "http://%[2]s/v1", api_key: none}
`
)

// liteLLMProgram returns the path of LiteLLM's program, which it installs on first use.
func (b *bench) liteLLMProgram() string {
	root, err := harness.Root()
	b.check(err)

	python := harness.Python(b.stage, filepath.Join(root, "tests", "bench", "peers", "litellm.txt"))
	return filepath.Join(filepath.Dir(python), "litellm")
}

// startLiteLLM starts LiteLLM's proxy with one worker for each processor. It has no database, so it
// keeps no budget and records no spending.
func (b *bench) startLiteLLM() (addr string, stop func()) {
	return b.startLiteLLMWith(fmt.Appendf(nil, liteLLMConfig, chatModel, b.modelServer()), runtime.NumCPU())
}

func (b *bench) startLiteLLMWith(settings []byte, workers int) (addr string, stop func()) {
	config := filepath.Join(b.stage.TempDir(), "config.yaml")
	b.check(os.WriteFile(config, settings, 0o600))

	addr, port := b.freeAddress()
	env := []string{
		"LITELLM_MASTER_KEY=" + liteLLMKey,
		"LITELLM_MODE=PRODUCTION",
		"LITELLM_LOCAL_MODEL_COST_MAP=True", // or it downloads its price list
	}
	stop = b.startPeer(addr, env, b.liteLLMProgram(),
		"--config", config, "--host", "127.0.0.1", "--port", port,
		"--num_workers", strconv.Itoa(workers), "--telemetry", "False")

	// The port is open long before a worker serves it.
	client := &http.Client{Timeout: 3 * time.Minute}
	response, err := client.Get("http://" + addr + "/health/liveliness")
	b.check(err)
	b.check(response.Body.Close())
	return addr, stop
}
