package chronik_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	chronik "chronik.example/chronik.git/bindings/go"
)

func openShared(t *testing.T, dir string, settings chronik.Settings) *chronik.Node {
	o := options(settings)
	o.Settings["shared"] = "true"
	n := must(chronik.Open(t.Context(), dir, o))
	t.Cleanup(func() { is(t, n.Close()) })
	return n
}

// serverOf takes the pid from the error of a plain open.
func serverOf(dir string) int {
	_, busy := chronik.Open(context.Background(), dir, nil)
	return must(strconv.Atoi(regexp.MustCompile(`\(pid (\d+)\)`).FindStringSubmatch(busy.Error())[1]))
}

// killServer returns when the next one serves.
func killServer(n *chronik.Node, dir string) {
	must(0, syscall.Kill(serverOf(dir), syscall.SIGKILL))
	must(n.Stats(context.Background()))
}

func TestOnlyTheProgramNamesASharedListener(t *testing.T) {
	dir := t.TempDir()
	first := openShared(t, dir, chronik.Settings{"kafka.enable": "true", "kafka.port": "0", "bind.addr": "127.0.0.1"})
	second := openShared(t, dir, nil)
	equal(t, []string{second.Address("kafka"), second.Address("http")}, []string{first.Address("kafka"), ""})
	equal(t, strings.HasPrefix(first.Address("kafka"), "127.0.0.1:"), true)
}

func TestASharedNodeRefusesByName(t *testing.T) {
	_, err := openShared(t, t.TempDir(), nil).NewMachine("m", new(text), nil)
	is(t, err, chronik.EUNSUPPORTED)
	equal(t, strings.Contains(err.Error(), "chronik_machine_new"), true)
}

func TestLoopsOutliveAKilledServer(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	n := openShared(t, dir, nil)
	must(n.Produce(ctx, "t", chronik.AnyPartition, numbered(4)...))

	for _, group := range []string{"", "g"} {
		c, got := subscribe(n, group, "t"), ""
		for r, err := range c.UntilEnd(ctx) {
			if got += string(must(r, err).Value); got == "01" {
				killServer(n, dir)
			}

			if group != "" {
				is(t, c.Commit(ctx))
			}
		}
		equal(t, got, "0123")
	}

	got := ""
	for job, err := range must(n.NewWorker("w", nil, "t")).UntilEnd(ctx) {
		if got += string(must(job, err).Value); got == "0" {
			killServer(n, dir)
		}
		is(t, job.Accept())
	}
	equal(t, got, "0123")
}

func TestAContextEndsTheWaitForAStoppedServer(t *testing.T) {
	dir := t.TempDir()
	n, server := openShared(t, dir, nil), serverOf(dir)
	c := subscribe(n, "", "t")
	is(t, syscall.Kill(server, syscall.SIGSTOP))
	defer syscall.Kill(server, syscall.SIGCONT)

	is(t, failure(c.Next(soon(t))), context.DeadlineExceeded)
	is(t, lastError(n.SQLParts(soon(t), "SELECT 1"), func() {}), context.DeadlineExceeded)
	is(t, failure(n.Produce(soon(t), "t", chronik.AnyPartition, numbered(1)...)), context.DeadlineExceeded, chronik.ErrUncertain)
}

func TestWorkOutlivesAKilledWorkerAndAKilledServer(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	dir, isVictim := os.LookupEnv("CNK_TEST_VICTIM")
	if !isVictim {
		dir = t.TempDir()
	}
	n := openShared(t, dir, nil)
	q := must(n.Queue(ctx, "q", chronik.Settings{"share.redelivery.delay.ms": "0"}))
	if isVictim {
		t.Fatal(q.Work(ctx, 1, func(*chronik.Job) error { return syscall.Kill(os.Getpid(), syscall.SIGKILL) }))
	}

	must(q.Enqueue(ctx, numbered(1)...))
	victim := exec.Command(must(os.Executable()), "-test.run="+t.Name())
	victim.Env = append(os.Environ(), "CNK_TEST_VICTIM="+dir)
	equal(t, fmt.Sprint(victim.Run()), "signal: killed")

	var attempts []int
	is(t, q.Work(ctx, 1, func(job *chronik.Job) error {
		attempts = append(attempts, job.Deliveries)
		killServer(n, dir)
		stop()
		return nil
	}))
	equal(t, []any{attempts[0], len(attempts), must(q.Counts(t.Context()))}, []any{2, 1, chronik.QueueCounts{}})
}
