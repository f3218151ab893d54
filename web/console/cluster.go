package console

import (
	"fmt"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/attention"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// clusterView is the view of cluster.html.
type clusterView struct {
	*client.Cluster
	Members   []memberLine
	Attention []attention.Warning
	Backups   *backupsView // nil: the node doesn't say
}

// memberLine is a member of the cluster as the page shows it.
type memberLine struct {
	client.Member
	Leads bool
	Token string
}

// Status is the member's state in a word.
func (m memberLine) Status() string {
	if m.Member.Status == "alive" && m.State == "draining" {
		return "draining"
	}
	if m.Alive() && m.Problem != "" {
		return "unhealthy"
	}
	return m.Member.Status
}

// Alive reports whether the member answers, so that what it says of itself is known.
func (m memberLine) Alive() bool { return m.Member.Status == "alive" }

// Contact is the time since the last contact.
func (m memberLine) Contact() string {
	if m.LastContactMS == nil {
		return "never"
	}
	return took(time.Duration(*m.LastContactMS)*time.Millisecond) + " ago"
}

// showCluster shows the members of the cluster and its log.
func (q *request) showCluster() error {
	c, err := q.api.BriefCluster(q.r.Context())
	if err != nil {
		return err
	}
	v := clusterView{Cluster: c}
	for _, m := range c.Members {
		v.Members = append(v.Members, memberLine{m, c.Leader != nil && *c.Leader == m.StackID, q.token()})
	}
	ready, _ := q.api.Ready(q.r.Context()) // the page is worth showing without it
	v.Attention = attention.OfCluster(ready, c)
	if page, err := q.api.BackupTargets().Page(q.r.Context(), "", 0); err == nil { // the page is worth showing without them
		v.Backups = viewOfBackups(page.Items)
		v.Attention = append(v.Attention, attention.OfBackups(page.Items)...)
	}
	return q.show("cluster.html", "Cluster", v)
}

// changeMember drains a member, lets it take runs again, or makes it the leader.
func (q *request) changeMember() error {
	ctx, stackID := q.r.Context(), q.r.PathValue("stack_id")
	var err error
	switch q.form("do") {
	case "drain":
		err = q.api.DrainMember(ctx, stackID)
	case "undrain":
		err = q.api.UndrainMember(ctx, stackID)
	case "lead":
		_, err = q.api.TransferLeader(ctx, stackID)
	default:
		err = fault.Invalid("do", "The node action must be \"drain\", \"undrain\" or \"lead\".")
	}
	if err != nil {
		return q.again(err, Root+"cluster", (*request).showCluster)
	}
	return q.redirect(Root + "cluster")
}

// size writes a number of bytes: 1.5 GiB.
func size(n int64) string {
	if n < 1<<10 {
		return ui.Plural(n, "byte")
	}
	value, unit := float64(n), 0
	for value >= 1024 && unit < 5 {
		value, unit = value/1024, unit+1
	}
	format := "%.0f %ciB"
	if value < 10 {
		format = "%.1f %ciB"
	}
	return fmt.Sprintf(format, value, " KMGTP"[unit])
}
