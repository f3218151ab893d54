package install

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/nexixai/agentos/cmd/agentos/internal/machine"
	"github.com/nexixai/agentos/cmd/agentos/internal/production"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/peer/setup"
)

// collect returns the settings and files that all members share, and says what a new machine must supply.
func (s *session) collect(join []string) (setup.Bundle, error) {
	written, err := s.readSettings() // which create may just have completed
	if err != nil {
		return setup.Bundle{}, err
	}

	bundle := setup.Bundle{Settings: machine.Settings{"join": joinSetting(join)}}
	if written["federation-advertise"] == "none" {
		bundle.Settings["federation-advertise"] = "none"
	}

	var supply []string
	if s.hasPublicAddress() {
		supply = append(supply, "its own federation_advertise, because "+s.options.FederationAdvertise+" is not passed on")
	}

	for _, setting := range node.Settings() {
		value, isSet := written[setting.Name]
		if !isSet || setting.Local {
			continue
		}

		file, err := s.sharedFile(setting.Name, value)
		if err != nil {
			return bundle, err
		}
		if file != nil {
			bundle.Files = append(bundle.Files, *file)
			continue
		}

		bundle.Settings[setting.Name] = value
		if value != "" && namesSource(setting.Name) {
			supply = append(supply, describeSource(setting.Name, value))
		}
	}

	for _, dropIn := range s.m.DropIns() {
		supply = append(supply, "the systemd drop-in "+dropIn)
	}
	for _, what := range supply {
		s.say("a new machine must supply %s", what)
	}
	return bundle, nil
}

// hasPublicAddress reports whether peers reach the node at another address than its host and its listener's
// port. That address may be a load balancer's, or lead only to this machine, so it can't be copied.
func (s *session) hasPublicAddress() bool {
	address := s.options.FederationAdvertise
	if address == "" || address == "none" {
		return false
	}

	_, port, _ := net.SplitHostPort(s.options.FederationListen)
	return !sameAddress(address, net.JoinHostPort(production.HostAt(s.options.ClusterAdvertise).Name, port))
}

// namesSource reports whether a setting names a file, a credential or a command.
func namesSource(setting string) bool {
	return strings.HasSuffix(setting, "-file") || setting == "seal-key-command"
}

// describeSource doesn't quote a command, which may contain a password.
func describeSource(setting, value string) string {
	if setting == "seal-key-command" || strings.HasPrefix(value, "command:") {
		return "the command of " + node.Key(setting)
	}
	return value + ", for " + node.Key(setting)
}

// sharedFile returns the file that a setting names, or nil if that doesn't travel.
func (s *session) sharedFile(setting, value string) (*setup.File, error) {
	name := s.m.NameOf(value)
	if !strings.HasSuffix(setting, "-file") || name == "" || s.isReserved(name) || s.holdsCAKey(name) {
		return nil, nil
	}

	data, err := s.m.Read(name)
	if errors.Is(err, machine.ErrIrregular) || errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return &setup.File{Setting: setting, Name: name, Data: data}, nil
}

// isReserved reports whether a name has another purpose in the configuration directory, so that such a
// file is neither sent nor accepted.
func (s *session) isReserved(name string) bool {
	reserved := []string{filepath.Base(s.m.Config), clusterIDFile, production.APICA, s.m.NameOf(s.options.JoinSecretFile)}
	inData := strings.HasPrefix(s.m.Path(name), filepath.Clean(s.options.DataDir)+"/")
	return inData || slices.Contains(reserved, name)
}

// holdsCAKey reports whether a file also has the key of the organisation's CA or of the API's.
func (s *session) holdsCAKey(name string) bool {
	file, err := os.Lstat(s.m.Path(name))
	if err != nil {
		return false
	}

	return slices.ContainsFunc([]string{machine.PathOf(s.options.CAKeyFile), s.m.Path(production.APICA)}, func(path string) bool {
		key, err := os.Stat(path)
		return err == nil && os.SameFile(file, key)
	})
}

// withCertificate adds a new key and a certificate for these names, unless ca is nil.
func (s *session) withCertificate(bundle setup.Bundle, ca *production.CA, names []string) (setup.Bundle, error) {
	if ca == nil {
		return bundle, nil
	}

	chain, key, err := ca.Issue(s.options.Organization, names)
	bundle.Files = slices.Concat(bundle.Files, []setup.File{
		{Setting: "api-tls-key-file", Name: production.APIKey, Data: key},
		{Setting: "api-tls-cert-file", Name: production.APICertificate, Data: chain},
	})
	return bundle, err
}
