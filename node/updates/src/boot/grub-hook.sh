#!/bin/sh
# Written by Holm. It keeps the last proved kernel as the default, and boots a new one once.
# To undo this, set `enabled = false` under `[updates]` in holmd.toml, delete this file, and run update-grub.
cat <<'GRUB'
if [ -s "$prefix/holm.env" ]; then
  load_env -f "$prefix/holm.env" holm_default holm_trial
  if [ -n "$holm_default" -a -z "$boot_once" ]; then
    set default="$holm_default"
  fi
  if [ -n "$holm_trial" -a -s "$prefix/holm-trial.cfg" ]; then
    set holm_trial=
    if save_env -f "$prefix/holm.env" holm_trial; then
      source "$prefix/holm-trial.cfg"
      set default=holm-trial
    fi
  fi
  if [ "x$timeout" = x-1 -o "x$timeout" = x ]; then
    set timeout=5
  fi
fi
GRUB
