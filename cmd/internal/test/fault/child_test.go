//go:build system

package fault_test

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"tocsin/cmd/internal/test/fault"
	"tocsin/cmd/internal/test/testkit"
)

// envChild is set when the test binary runs as the target of faults.
const envChild = "TOCSIN_FAULT_CHILD"

func TestMain(m *testing.M) {
	if os.Getenv(envChild) != "" {
		serve()
		return
	}
	os.Exit(m.Run())
}

// serve executes one command per input line and responds to each with a line.
func serve() {
	began := time.Now()
	in := bufio.NewScanner(os.Stdin)
	var disk *fault.Disk
	for in.Scan() {
		words := strings.SplitN(in.Text(), " ", 2)
		var err error
		switch words[0] {
		case "clock":
			now := time.Now()
			fmt.Println(now.UnixNano(), int64(now.Sub(began)))
			continue
		case "write":
			err = write(words[1])
		case "dial":
			var c net.Conn
			if c, err = net.Dial("tcp4", words[1]); err == nil {
				err = c.Close()
			}
		case "freeze": // creates a disk and leaves it frozen
			if disk, err = fault.MakeDisk(words[1], 16<<20); err == nil {
				err = disk.Freeze()
			}
		}
		fmt.Println("done:", errorText(err))
	}
}

// errorText formats an error for the parent.
func errorText(err error) string {
	var errno syscall.Errno
	if errors.As(err, &errno) {
		return errno.Error()
	}
	return fmt.Sprint(err)
}

// write appends to a file and syncs it.
func write(path string) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(make([]byte, 64<<10))
	return errors.Join(err, f.Sync(), f.Close())
}

// child is the target of faults.
type child struct {
	t         *testing.T
	cmd       *exec.Cmd
	in        *os.File
	responses chan string // closed when the child has exited
}

func startChild(t *testing.T) *child {
	t.Helper()
	testkit.NeedRoot(t)
	c := &child{t: t, cmd: exec.Command(os.Args[0]), responses: make(chan string, 16)}
	c.cmd.Env = append(os.Environ(), envChild+"=1")
	c.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	c.cmd.Stderr = os.Stderr
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	c.cmd.Stdin, c.in = r, w
	out, err := c.cmd.StdoutPipe()
	if err == nil {
		err = c.cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	_ = r.Close()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for lines := bufio.NewScanner(out); lines.Scan(); {
			c.responses <- lines.Text()
		}
		close(c.responses)
		_ = c.cmd.Wait() // returns an error because the child is killed
	}()
	t.Cleanup(func() {
		_ = c.in.Close()
		if err := fault.Kill(c.pid()); err != nil {
			t.Error(err)
		}
		<-ended
	})
	return c
}

func (c *child) pid() int { return c.cmd.Process.Pid }

// send sends a command to the child.
func (c *child) send(format string, args ...any) {
	c.t.Helper()
	if _, err := fmt.Fprintf(c.in, format+"\n", args...); err != nil {
		c.t.Fatal(err)
	}
}

// receive returns the next response, or false if none arrives within limit.
func (c *child) receive(limit time.Duration) (line string, ok bool) {
	select {
	case line, ok = <-c.responses:
		return line, ok
	case <-time.After(limit):
		return "", false
	}
}

// call sends a command and returns the response.
func (c *child) call(format string, args ...any) string {
	c.t.Helper()
	c.send(format, args...)
	line, ok := c.receive(20 * time.Second)
	if !ok {
		c.t.Fatalf("no response to %q", format)
	}
	return line
}

// responseFor returns the response to a command that ended with err.
func responseFor(err error) string { return "done: " + errorText(err) }

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Error(err)
	}
}
