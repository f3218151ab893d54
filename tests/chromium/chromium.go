// Package chromium starts a headless Chromium for a test.
package chromium

import (
	"context"
	"os"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/nexixai/agentos/tests/harness"
)

// disabledFeatures replaces chromedp's list, which has the first two. The others prepare pages of the browser's
// own and a spare process, which would take two thirds of the CPU time of its start.
const disabledFeatures = "Translate,BlinkGenPropertyTrees," +
	"WebUIOmniboxPopup,WebUIOmniboxAimPopup,SpareRendererForSitePerProcess"

// Allocator returns the context from which chromedp.NewContext starts a browser. The browser is closed
// at the end of the test. chromedp removes its profile: t.TempDir would fail while child processes
// still write to it.
func Allocator(t *testing.T, more ...chromedp.ExecAllocatorOption) context.Context {
	t.Helper()
	harness.Needs(t, "chromium")

	options := append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.ExecPath("chromium"), chromedp.NoSandbox, chromedp.DisableGPU, chromedp.WindowSize(1280, 1600),
		chromedp.WSURLReadTimeout(time.Minute),
		chromedp.Flag("disable-quic", true), chromedp.Flag("disable-component-update", true),
		chromedp.Flag("disable-features", disabledFeatures))

	if harness.InsideNamespace() { // whose TMPDIR is too long for the path of Chromium's socket
		short, err := os.MkdirTemp("/tmp", "chromium-")
		if err != nil {
			t.Fatal(err)
		}

		t.Cleanup(func() { _ = os.RemoveAll(short) })
		options = append(options, chromedp.Env("TMPDIR="+short))
	}

	ctx, cancel := chromedp.NewExecAllocator(context.Background(), append(options, more...)...)
	t.Cleanup(cancel)
	return ctx
}
