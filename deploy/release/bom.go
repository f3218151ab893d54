package main

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// cyclonedx lists the modules that a binary records. It is run like nfpm.
const cyclonedx = "github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod@v1.10.0"

// writeBOM writes the CycloneDX bill of materials of a binary.
func (r *release) writeBOM(target, binary string) error {
	var messages strings.Builder
	cmd := exec.Command("go", "run", cyclonedx, "bin", "-json", "-std", "-noserial", "-notimestamp",
		"-version", "v"+strings.TrimPrefix(r.version, "v"), binary)
	cmd.Stderr = &messages

	bom, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("cyclonedx-gomod: %w\n%s", err, &messages)
	}
	bom, err = withoutToolHashes(bom)
	if err != nil {
		return fmt.Errorf("failed to decode the output of cyclonedx-gomod: %w", err)
	}
	return os.WriteFile(target, append(bom, '\n'), 0o644)
}

// withoutToolHashes removes the hashes of the tool's own executable from a bill of materials. They depend
// on the machine that has compiled the tool, so the file would not be reproducible.
func withoutToolHashes(text []byte) ([]byte, error) {
	var bom, metadata map[string]json.RawMessage
	var tools []map[string]json.RawMessage

	if err := json.Unmarshal(text, &bom); err != nil {
		return nil, err
	}
	if err := json.Unmarshal(bom["metadata"], &metadata); err != nil {
		return nil, err
	}
	if err := json.Unmarshal(metadata["tools"], &tools); err != nil {
		return nil, err
	}

	for _, tool := range tools {
		delete(tool, "hashes")
	}

	metadata["tools"], _ = json.Marshal(tools) // what was decoded can be encoded
	bom["metadata"], _ = json.Marshal(metadata)
	return json.MarshalIndent(bom, "", "  ")
}
