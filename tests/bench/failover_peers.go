package main

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

const (
	// haproxyConfig takes a server out after three failed responses in a row, and retries no request. It
	// lacks the address to listen at, and those of the primary and the fallback.
	haproxyConfig = `defaults
  mode http
  timeout connect 1s
  timeout client 30s
  timeout server 5s
listen models
  bind %s
  option httpchk GET /v1/models
  default-server check inter 2s rise 5 observe layer7 error-limit 3 on-error mark-down
  server primary %s
  server fallback %s backup
`
	// liteLLMFallbackConfig lacks the model's name, and the addresses of the primary and the fallback.
	liteLLMFallbackConfig = `model_list:
  - model_name: %[1]s
    litellm_params: {model: openai/gpt-4o-mini, api_base: "http://%[2]s/v1", api_key: none, timeout: 5}
  - model_name: fallback
    litellm_params: {model: openai/gpt-4o-mini, api_base: "http://%[3]s/v1", api_key: none, timeout: 5}
router_settings:
  fallbacks: [{%[1]s: [fallback]}]
`
)

// failoverPeers starts HAProxy and LiteLLM, each in front of a faulty and a healthy model server.
func (b *bench) failoverPeers(fault modelFault) (routers []router, stop func()) {
	if b.peerDir == "" {
		return nil, func() {}
	}

	program, err := exec.LookPath("haproxy")
	b.check(err)

	haproxy, _ := b.freeAddress()
	config := filepath.Join(b.stage.TempDir(), "haproxy.cfg")
	b.check(os.WriteFile(config, fmt.Appendf(nil, haproxyConfig, haproxy, b.serveFaulty(fault), b.serveFaulty(noFault)), 0o600))
	stopHAProxy := b.startPeer(haproxy, nil, program, "-db", "-f", config)

	liteLLM, stopLiteLLM := b.startLiteLLMWith(
		fmt.Appendf(nil, liteLLMFallbackConfig, chatModel, b.serveFaulty(fault), b.serveFaulty(noFault)), 1)

	return []router{chatRouter("HAProxy", haproxy), chatRouter("LiteLLM", liteLLM)}, func() {
		stopHAProxy()
		stopLiteLLM()
	}
}

// chatRouter sends chat completions to a proxy.
func chatRouter(name, addr string) router {
	client := &http.Client{Timeout: failoverTimeout}
	body := fmt.Sprintf(`{"model":%q,"messages":[{"role":"user","content":"Hello."}]}`, chatModel)

	return router{name, func() bool {
		request, err := http.NewRequest(http.MethodPost, "http://"+addr+"/v1/chat/completions", strings.NewReader(body))
		if err != nil {
			return false
		}
		request.Header.Set("Authorization", "Bearer "+liteLLMKey)
		request.Header.Set("Content-Type", "application/json")

		response, err := client.Do(request)
		if err != nil {
			return false
		}
		defer response.Body.Close()

		_, err = io.Copy(io.Discard, response.Body)
		return err == nil && response.StatusCode == http.StatusOK
	}}
}
