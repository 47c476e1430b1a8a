# Background processes with pid files in $state. The including script sets $mark to a text that their command lines contain.

# running NAME checks the command line too, because another process may have been given the pid.
running() {
  local pid
  pid=$(cat "$state/$1.pid" 2>/dev/null) || return 1
  [[ $(tr '\0' ' ' 2>/dev/null <"/proc/$pid/cmdline") == *"$mark"* ]]
}

# end NAME... waits until each process is gone, and prints how many were running.
end() {
  local name pid stopped=0
  for name; do
    if running "$name"; then
      pid=$(cat "$state/$name.pid")
      kill -TERM "$pid"
      for _ in $(seq 100); do
        running "$name" || break
        sleep 0.1
      done
      if running "$name"; then
        kill -KILL "$pid"
      fi
      stopped=$((stopped + 1))
    fi
    rm -f "$state/$name.pid"
  done
  echo "stopped $stopped processes"
}
