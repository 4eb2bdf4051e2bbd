package outbox

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/conclavehq/conclave/internal/api/jobmeta"
	"github.com/conclavehq/conclave/internal/api/relays"
	conclave "github.com/conclavehq/conclave/sdk"
)

// A replayed row has the option dedupByKey. The relay enqueues it together with a mark in Conclave, and skips
// it if that mark exists. So a repeated replay adds no job, unless another restore has lost the job and its mark.

const (
	// maxReplayed limits the rows of a batch with replayed ones, each of which takes three operations.
	maxReplayed = 40
	// markBytes estimates the size of a mark on disk.
	markBytes = 130
	// marksCheck is how often a relay looks for marks that have expired.
	marksCheck = time.Hour
)

// Replay adds the kept rows that were relayed since a time to the outbox again, in one transaction and in their order.
// Their jobs have the same Key and deduplication ID as before. Repeating it adds no job twice.
// complete is false if some rows of that period were not kept, or may not have been.
func (o *Outbox) Replay(ctx context.Context, since time.Time) (rows int64, complete bool, err error) {
	if err := o.table.checkDialect(); err != nil {
		return 0, false, err
	}
	at := since.UTC().Format(o.table.pick("'2006-01-02 15:04:05.000000+00'", "'2006-01-02 15:04:05.000000'"))
	err = o.table.connected(ctx, time.Hour, func(ctx context.Context, c connection) (err error) {
		if rows, err = c.exec(ctx, c.replayStatement(at)); err == nil {
			complete, err = c.keptSince(ctx, since, at)
		}
		return err
	})
	if err != nil {
		return 0, false, fmt.Errorf("outbox: replaying rows, which needs a relay that keeps them: %w", err)
	}
	return rows, complete, nil
}

// replayStatement skips the rows that are in the outbox. Of the jobs that followed one another with one
// deduplication ID, only the last can have been unfinished, so only the rows with its key keep that ID.
func (t table) replayStatement(since string) string {
	option := func(postgres, mysql string) string {
		return t.pick("options::jsonb #>> '{"+postgres+"}'", "JSON_UNQUOTE(JSON_EXTRACT(options, '$."+mysql+"'))")
	}
	return strings.NewReplacer(
		"$SINCE", since,
		"$KEY", "coalesce(nullif("+option("headers,"+jobmeta.KeyHeader, `headers."`+jobmeta.KeyHeader+`"`)+", ''), concat('"+keyPrefix+"', id))",
		"$DEDUP", "coalesce("+option("dedupId", "dedupId")+", "+option("dedup_id", "dedup_id")+")",
		"$WITH", t.pick(`(options::jsonb || '{"dedupByKey":true,"replayed":true}')::text`,
			`JSON_MERGE_PATCH(options, '{"dedupByKey":true,"replayed":true}')`),
		"$BARE", t.pick(`(options::jsonb - 'dedupId' - 'dedup_id' || '{"dedupByKey":true}')::text`,
			`JSON_MERGE_PATCH(options, '{"dedupId":null,"dedup_id":null,"dedupByKey":true}')`),
	).Replace(`INSERT INTO conclave_outbox (id, queue, body, options)
		SELECT kept.id, queue, body, CASE WHEN is_last THEN $WITH ELSE $BARE END
		FROM (SELECT id, $KEY = first_value($KEY) OVER (PARTITION BY queue, $DEDUP ORDER BY relayed_at DESC, seq DESC) AS is_last
			FROM conclave_outbox_relayed WHERE relayed_at >= $SINCE) AS ranked
		JOIN conclave_outbox_relayed AS kept ON kept.id = ranked.id
		LEFT JOIN (SELECT DISTINCT id FROM conclave_outbox) AS waiting ON waiting.id = kept.id
		WHERE waiting.id IS NULL ORDER BY relayed_at, seq`)
}

// once returns an operation that enqueues a replayed job unless an earlier replay has.
func (r *relay) once(queue, key string, enqueue conclave.Op) conclave.Op {
	sum := sha256.Sum256([]byte(queue + "\x00" + key))
	mark := fmt.Sprintf("%s%s%x", r.key, relays.Replayed, sum[:16])
	return conclave.OpTxn(r.client.Txn().If(conclave.Version(mark).Equal(0)).Then(enqueue, conclave.OpPut(mark, "")))
}

// stampMarks returns an operation that records when the newest mark was written.
func (r *relay) stampMarks() conclave.Op {
	return conclave.OpPut(r.key+relays.Replayed, strconv.FormatInt(time.Now().Unix(), 10))
}

// pruneMarks deletes the marks once their rows are no longer kept.
func (r *relay) pruneMarks(ctx context.Context) error {
	prefix := r.key + relays.Replayed
	stamp, err := r.client.Get(ctx, prefix)
	if errors.Is(err, conclave.ErrKeyNotFound) {
		return nil
	} else if err != nil {
		return err
	}
	if at, _ := strconv.ParseInt(stamp.String(), 10, 64); time.Since(time.Unix(at, 0)) > max(r.table.keep, DefaultKeep) {
		_, err = r.client.Txn().If(conclave.ModRevision(prefix).Equal(stamp.Modified)).Then(conclave.OpDelete(prefix, conclave.WithPrefix())).Commit(ctx)
	}
	return err
}

// nameMarks adds the marks, if there are any, to a rejection for lack of space. No worker frees their space.
func (r *relay) nameMarks(ctx context.Context, rejection *conclave.Error) error {
	prefix := r.key + relays.Replayed
	marks, err := r.client.Range(ctx, prefix, conclave.WithPrefix(), conclave.CountOnly())
	if err != nil || marks.Count < 2 { // one key is the stamp
		return rejection
	}
	named := *rejection
	named.Message += fmt.Sprintf("; the marks of replayed rows (%d) take about %d KiB for %.0f hours, unless you run "+
		"`conclave -n %s del --prefix %s` and compact, after which a repeated replay adds those jobs again",
		marks.Count-1, marks.Count*markBytes>>10, max(r.table.keep, DefaultKeep).Hours(), r.client.NamespaceAddress(), prefix)
	return &named
}
