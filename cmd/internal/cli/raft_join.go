package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tocsin/dispatcher/loop"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
	"tocsin/httpapi/client"
)

func newJoinCmd(r *remote) *cobra.Command {
	var tokenFile, importFile string
	cmd := &cobra.Command{
		Use:   "join ADDRESS",
		Short: "Join this node to a cluster",
		Long: "Join this node to the cluster of the node at ADDRESS (host or host:port; the default\n" +
			"port is 9094). Run the command on the joining node. It is safe to repeat.\n\n" +
			"The cluster admits a node that has a join token. Without one, the node needs all secrets\n" +
			"of the configuration, and an address that is a member's or is in a member's\n" +
			"--cluster.peer. During its first hour, a node that was started without peers accepts\n" +
			"any address if the configuration is the same. See `tocsin help security-nodes`.\n\n" +
			"A node that has a cluster moves. If that cluster has other members and a quorum, the\n" +
			"node moves only to a cluster that was recovered or restored from it. The node imports\n" +
			"its silences, acknowledgements and notification log, and adopts the new cluster's\n" +
			"configuration, API tokens and access settings. Its old data stays in the data directory.\n" +
			"A refused join changes nothing.\n\n" +
			"If the cluster does not let anonymous requests create silences, pass one of its API\n" +
			"tokens with --import-token-file. Otherwise the node's silences are refused, and the\n" +
			"alerts that they muted are notified. See `tocsin help nodes`.",
		Example: `  tocsin raft join node1

  # Three nodes on one machine, in a directory with an alertmanager.yml:
  for n in 1 2 3; do
    tocsin server --storage.path data$n --cluster.peer-name node$n \
      --web.listen-address 127.0.0.1:9${n}93 \
      --cluster.listen-address 127.0.0.1:9${n}94 2> node$n.log &
  done
  # When they have started:
  tocsin raft join 127.0.0.1:9194 --address unix://data2/admin.sock
  tocsin raft join 127.0.0.1:9194 --address unix://data3/admin.sock
  tocsin raft list-peers --address unix://data1/admin.sock`,
		Args: argsBetween(1, 1, "a member's cluster address"),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			request := model.JoinRequest{Address: withDefaultPort(args[0])}
			if request.Token, err = readJoinToken(tokenFile, r.con.stdin); err != nil {
				return err
			}
			if request.ImportToken, err = readAPIToken(importFile); err != nil {
				return err
			}
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				done := r.con.startProgress("joining the cluster")
				result, err := awaitJoin(ctx, c, request)
				done()
				if err != nil {
					return err
				}
				return r.con.printJoin(result)
			})
		},
	}
	cmd.Flags().StringVar(&tokenFile, "join-token-file", "",
		"File containing a join token from 'tocsin raft token create', or - for standard input.")
	cmd.Flags().StringVar(&importFile, "import-token-file", "",
		"File containing an operator API token of the cluster, for importing silences and acknowledgements.")
	return cmd
}

// joinPollInterval is the interval between requests for the outcome of a pending join.
const joinPollInterval = 200 * time.Millisecond

// awaitJoin repeats the request until the join is no longer pending. It retries after connection
// errors, because the node restarts during the join.
func awaitJoin(ctx context.Context, c *client.Client, request model.JoinRequest) (model.JoinResult, error) {
	latest, err := c.Join(ctx, request)
	if err != nil {
		return latest, err
	}
	for latest.Pending {
		if !loop.Sleep(ctx, joinPollInterval) {
			return latest, fmt.Errorf("the join has not finished: %s\nHint: the node keeps trying; repeat this command to see the outcome",
				latest.Message)
		}
		result, err := c.Join(ctx, request)
		apiErr, responded := errors.AsType[*client.Error](err)
		switch {
		case err == nil:
			latest = result
			if result.Import != nil {
				latest.Message = fmt.Sprintf("this node is a member of cluster %s now", result.Import.Cluster)
			}
		case responded && isDenied(apiErr):
			return latest, errors.New("the node has joined, and the cluster's access policy denies this request\n" +
				"Hint: to see what was imported, repeat this command with --token-file and an admin token of the cluster")
		case responded && apiErr.Status < http.StatusInternalServerError:
			return latest, err
		}
	}
	return latest, nil
}

func (con *console) printJoin(result model.JoinResult) error {
	if con.output == formatJSON {
		return printJSON(con.stdout, result)
	}
	con.printf("%s\n", result.Message)
	im := result.Import
	if im == nil {
		return nil
	}
	config := "same as before"
	if im.ConfigChanged {
		config = "replaces this node's previous configuration"
	}
	t := newTable(con.stdout)
	imported := wording.Count(im.Silences, "silence") + ", " + wording.Count(im.Acks, "acknowledgement")
	if im.Overrides > 0 {
		imported += ", " + wording.Count(im.Overrides, "override")
	}
	t.row("Imported", imported+", "+wording.Count(im.Notifications, "notification record"))
	t.row("Configuration", fmt.Sprintf("version %d of the cluster (%s)", im.ConfigVersion, config))
	if err := t.flush(); err != nil {
		return err
	}
	con.printf("Previous data is kept in %s\n", im.KeptIn)
	for _, w := range im.AccessWarnings {
		fmt.Fprintf(con.stderr, "Warning: %s.\n", w)
	}
	if len(im.Refused) == 0 {
		return nil
	}
	con.printf("\nNot imported:\n")
	t = newTable(con.stdout)
	t.row("KIND", "ID", "SUMMARY", "REASON")
	for _, r := range im.Refused {
		t.row(r.Kind, r.ID, orDash(r.Summary), r.Reason)
	}
	if err := t.flush(); err != nil {
		return err
	}
	con.printf("Hint: repeat this command with --import-token-file and an operator token of the cluster.\n")
	return nil
}

// defaultClusterPort is the default port for traffic between nodes.
const defaultClusterPort = "9094"

func withDefaultPort(address string) string {
	if _, _, err := net.SplitHostPort(address); err == nil {
		return address
	}
	return net.JoinHostPort(strings.Trim(address, "[]"), defaultClusterPort)
}
