package alertmanager

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/smtp"
	"time"

	"go.yaml.in/yaml/v3"
)

// mailConfig is what Alertmanager's configuration says about a mail receiver. It is complete, with all defaults.
type mailConfig struct {
	Smarthost  string `yaml:"smarthost"`
	RequireTLS *bool  `yaml:"require_tls"`
	Username   string `yaml:"auth_username"`
}

// explain says why a notification failed, as far as that can be seen from outside.
func (c *Client) explain(ctx context.Context, integration string) error {
	e := &UndeliveredError{
		fmt.Sprintf("Alertmanager could not send the notification (%s).", integration), "check Alertmanager's log: " +
			"journalctl -u prometheus-alertmanager",
	}
	if integration != "email" {
		return e
	}
	mails, err := c.mailConfigs(ctx)
	if err != nil {
		return e
	}
	for _, m := range mails {
		if why, hint := m.fault(ctx); why != "" {
			return &UndeliveredError{"Alertmanager could not send the mail: " + why, hint}
		}
	}
	return e
}

func (c *Client) mailConfigs(ctx context.Context) (all []mailConfig, err error) {
	text, err := c.do(ctx, http.MethodGet, "/api/v2/status", nil)
	if err != nil {
		return nil, err
	}
	var status struct{ Config struct{ Original string } }
	if err := json.Unmarshal(text, &status); err != nil {
		return nil, err
	}
	var config struct {
		Receivers []struct {
			Mails []mailConfig `yaml:"email_configs"`
		}
	}
	if err := yaml.Unmarshal([]byte(status.Config.Original), &config); err != nil {
		return nil, err
	}
	for _, r := range config.Receivers {
		all = append(all, r.Mails...)
	}
	return all, nil
}

// fault greets the mail server as Alertmanager does, sends nothing, and returns what is wrong; "" if that doesn't show.
func (m *mailConfig) fault(ctx context.Context) (why, hint string) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	host, port, err := net.SplitHostPort(m.Smarthost)
	if err != nil || port == "465" { // TLS from the first byte on
		return "", ""
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", m.Smarthost)
	if err != nil {
		return fmt.Sprintf("the mail server %s can't be reached from here either: %v.", m.Smarthost, err), "correct smtp_smarthost in Alertmanager's configuration, or start the mail server"
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(5 * time.Second))
	client, err := smtp.NewClient(conn, host)
	if err != nil {
		return fmt.Sprintf("%s did not send a valid SMTP greeting: %v.",
			m.Smarthost, err), "correct smtp_smarthost in Alertmanager's configuration"
	}
	defer client.Close()
	secure, _ := client.Extension("STARTTLS")
	login, _ := client.Extension("AUTH")
	switch {
	case !secure && (m.RequireTLS == nil || *m.RequireTLS):
		return fmt.Sprintf("%s does not support STARTTLS, which Alertmanager requires by default.", m.Smarthost),
			"enable TLS on the mail server, or set smtp_require_tls: false if the server is on your own machine or network"
	case m.Username != "" && !login && !secure:
		return fmt.Sprintf("%s does not support AUTH, but smtp_auth_username is set.",
			m.Smarthost), "remove smtp_auth_username, or use the submission port 587"
	}
	return "", ""
}
