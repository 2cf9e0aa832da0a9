package verbs

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/instance/correction"
)

// instanceURL is the value of the flag --instance.
type instanceURL struct{ given string }

func instanceFlag(cmd *cobra.Command) *instanceURL {
	at := new(instanceURL)
	cmd.Flags().StringVar(&at.given, "instance", "",
		"use the instance at this `URL` (without the /kolk/ of the web UI), and do not look for one in Kafka")
	return at
}

// urls returns the URL of the flag, or else those of the group's members: at least one.
func (at *instanceURL) urls(ctx context.Context, e *Env) (all []string, err error) {
	if at.given != "" {
		c, _, err := e.Settings()
		if err != nil {
			return nil, err
		}
		base, err := baseURL(at.given, c.HTTP.TLS != nil)
		return []string{base}, err
	}
	err = e.withAdmin(ctx, func(_ *Target, c *admin.Client) error {
		g, err := c.Group(ctx)
		for _, m := range g.Members {
			if m.Host != "" {
				all = append(all, m.Host)
			}
		}
		switch {
		case err != nil || len(all) > 0:
			return err
		case len(g.Members) == 0:
			return fmt.Errorf("no instance of %s runs; see %s", c.Application, e.Command("status"))
		case g.State != "Stable":
			return fmt.Errorf("%w; try again, or give --instance URL", correction.ErrRebalance)
		}
		return errors.New("no instance has a URL; start them with --listen and --url, or with KOLK_HTTP_URL for " +
			"a server of your own, or give --instance URL")
	})
	return all, err
}

// baseURL also takes host:port, and the address of the page as a browser shows it.
func baseURL(text string, hasTLS bool) (string, error) {
	if text = strings.TrimSpace(text); !strings.Contains(text, "://") {
		text = map[bool]string{false: "http://", true: "https://"}[hasTLS] + text
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || u.RawQuery != "" {
		return "", exit(Usage, "--instance takes a URL such as http://10.0.0.7:8080; a token belongs in KOLK_HTTP_TOKEN")
	}
	if u.Hostname() == "" {
		u.Host = "localhost" + u.Host
	}
	base := url.URL{Scheme: u.Scheme, Host: u.Host, Path: strings.TrimRight(strings.TrimSuffix(u.Path, "/kolk/"), "/")}
	return base.String(), nil
}
