package node

import (
	"context"
	"crypto/x509"
	"math"
	"time"

	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/safehttp"
	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/tenancy/drill"
)

// maxServerStream limits how long a stream from an MCP server stays open, for example while its question waits.
const maxServerStream = 24 * time.Hour

// loadOutbound reads the policy for requests to model backends, issuers, S3, collectors, webhooks and tools.
func (n *Node) loadOutbound() error {
	if n.o.OutboundCAFile == "" {
		return nil
	}
	pem, err := textfile.Read(n.o.OutboundCAFile)
	if err != nil {
		return refuse("outbound-ca-file", "%v", err)
	}
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	if !roots.AppendCertsFromPEM(pem) {
		return refuse("outbound-ca-file", "%s contains no PEM certificate", n.o.OutboundCAFile)
	}
	n.w.outbound.RootCAs = roots
	return nil
}

// openOutside opens the clients for addresses that tenants and models choose.
func (n *Node) openOutside(context.Context) error {
	allowed, err := n.o.toolNetworks()
	if err != nil {
		return err
	}
	fetch := safehttp.Options{Policy: n.outboundFor(drill.Tools), Proxy: safehttp.ProxyMode(n.o.ToolProxy), Connections: n.w.descriptors.outbound}
	tools := fetch
	tools.Allow, tools.Setting = allowed, "--tool-networks ("+EnvName("tool-networks")+")"
	webhooks := tools
	webhooks.Policy = n.outboundFor(drill.Webhooks)
	webhooks.MaxRedirects = -1

	// Each call has a timeout of its own, against which a pause of the process doesn't count.
	fetch.Timeout = tool.MaxTimeout
	tools.Timeout = tool.MaxTimeout

	fetchClient, toolClient, webhookClient := safehttp.New(fetch), safehttp.New(tools), safehttp.New(webhooks)
	n.down.close("requests of models", fetchClient.Close)
	n.down.close("requests of tools", toolClient.Close)
	n.down.close("requests to webhooks", webhookClient.Close)
	tools.Timeout, tools.MaxBody = maxServerStream, math.MaxInt64 // package mcp limits each request and response
	serverClient := safehttp.New(tools)
	n.down.close("requests to MCP servers", serverClient.Close)
	n.w.fetchClient, n.w.toolClient, n.w.webhookClient = fetchClient, toolClient, webhookClient
	n.w.serverClient = serverClient
	return nil
}
