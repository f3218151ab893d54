package document_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent/document"
	"github.com/nexixai/agentos/agent/document/cellformat"
	"github.com/nexixai/agentos/tests/form"
)

const (
	costFileVariable = "DOCUMENT_TEST_FILE" // makes TestSplit_cost the child process that converts this file
	memoryCap        = 512 << 20
)

// conversionCost is what the child process reports.
type conversionCost struct {
	CPU          time.Duration
	AllocatedMiB float64
	PeakKiB      int
	Error        string
}

func processorTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage)
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func reportCost(t *testing.T, path string) {
	if err := syscall.Setrlimit(syscall.RLIMIT_DATA, &syscall.Rlimit{Cur: memoryCap, Max: memoryCap}); err != nil {
		t.Fatal(err)
	}

	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	start := processorTime()
	_, err = document.Split(t.Context(), path, content, document.Options{CellFormats: cellformat.New})
	cost := conversionCost{CPU: processorTime() - start}
	if err != nil {
		cost.Error = err.Error()
	}

	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	cost.AllocatedMiB = float64(memory.TotalAlloc) / (1 << 20)

	status, _ := os.ReadFile("/proc/self/status") // the peak of getrusage includes the parent's
	_, peak, _ := strings.Cut(string(status), "VmHWM:")
	if _, err := fmt.Sscan(peak, &cost.PeakKiB); err != nil {
		t.Fatal(err)
	}
	_ = json.NewEncoder(os.Stdout).Encode(cost)
}

// measureCost converts a file in a process that dies beyond the memory cap.
func measureCost(t *testing.T, name, content string) (cost conversionCost) {
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}

	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestSplit_cost$")
	child.Env = []string{costFileVariable + "=" + path, "GOMAXPROCS=1"}
	output, err := child.CombinedOutput()
	report, _, _ := strings.Cut(string(output), "\n")
	if err != nil || json.Unmarshal([]byte(report), &cost) != nil {
		t.Errorf("%s: got %v and %.200s, want a report", name, err, output)
	}

	t.Logf("%s: %+v", name, cost)
	return cost
}

// Ten times the rows cost at most twelve times as much, and a file past a limit is refused quickly.
func TestSplit_cost(t *testing.T) {
	if path := os.Getenv(costFileVariable); path != "" {
		reportCost(t, path)
		return
	}

	form.RequireLong(t)
	t.Run("linear", checkLinearCost)
	t.Run("refusals", checkRefusalCost)
}

func checkLinearCost(t *testing.T) {
	withRows := func(count int) string {
		rows := numbered(`<row><c t="s"><v>%d</v></c><c s="2"><v>%d</v></c><c><v>%d.5</v></c><c><f>C1</f><v>%d</v></c></row>`, count)
		merged := numbered(`<mergeCell ref="A%d1:A%d2"/>`, count/10)
		texts := "<sst>" + numbered("<si><t>Lamp %d</t></si>", count) + "</sst>"
		return workbookOf("<sheetData>"+rows+"</sheetData>"+merged, zipParts{"xl/texts.xml": texts})
	}
	smallFile := withRows(3_000)
	largeFile := withRows(30_000)

	// The sizes take turns, so that a change in the machine's load affects both.
	var small, large conversionCost
	var smallTime, largeTime time.Duration
	for range 5 {
		small = measureCost(t, "small.xlsx", smallFile)
		large = measureCost(t, "large.xlsx", largeFile)
		smallTime += small.CPU
		largeTime += large.CPU
	}

	if small.Error != "" || large.Error != "" {
		t.Fatalf("got the errors %q and %q, want none", small.Error, large.Error)
	}
	if largeTime > 12*smallTime {
		t.Errorf("got %v of processor time, want at most 12 times %v", largeTime, smallTime)
	}
	if large.PeakKiB > 12*small.PeakKiB || large.AllocatedMiB > 12*small.AllocatedMiB {
		t.Errorf("got %+v, want at most 12 times the memory of %+v", large, small)
	}
}

func checkRefusalCost(t *testing.T) {
	const cell = "<c><v>1</v></c>"
	longText := zipParts{"xl/texts.xml": "<sst><si><t>" + strings.Repeat("x", 1<<20) + "</t></si></sst>"}
	wideRow := oneRow(strings.Repeat(cell, 16_000))

	for name, content := range map[string]string{
		"inflated.xlsx": workbookOf(strings.Repeat(" ", 129<<20), nil),
		"cells.xlsx":    workbookOf(strings.Repeat(wideRow, 130), nil),
		"sparse.xlsx":   workbookOf(wideRow+strings.Repeat(oneRow(cell), 16_000), nil),
		"merged.xlsx":   workbookOf(wideRow+strings.Repeat(`<mergeCell ref="A1:XFD9"/>`, 10_000), nil),
		"repeated.xlsx": workbookOf(oneRow(strings.Repeat(`<c t="s"><v>0</v></c>`, 10_000)), longText),
		"strings.xlsx":  workbookOf("", zipParts{"xl/texts.xml": "<sst>" + strings.Repeat("<si><t>x</t></si>", 2_100_000) + "</sst>"}),
		"inflated.pptx": presentationOf(strings.Repeat(" ", 129<<20)),
		"shapes.pptx":   presentationOf("<sld>" + strings.Repeat("<sp/>", 2_100_000) + "</sld>"),
		"large.eml":     "Subject: A\n\n" + strings.Repeat("x", 17<<20),
		"parts.eml":     multipartOf("mixed", strings.Repeat("\nx\n--=b\n", 1_000_000)),
	} {
		if got := measureCost(t, name, content); !strings.Contains(got.Error, "at most") || got.CPU > 10*time.Second {
			t.Errorf("%s: got %+v, want the name of a limit within 10 s", name, got)
		}
	}
}
