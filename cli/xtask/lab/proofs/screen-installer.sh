#!/bin/bash
# Debian's graphical installer boots from a CD. From the web page in Chromium, keys choose its language, and a click confirms
# the country. The installer's own log is the witness. /lab/out/screen.png is the picture for the manual.
# needs: cds browser
source /lab/screens.sh

start_node
create_with_screen till --iso /images/debian.iso --memory 2G --no-network
vmms_are_confined
tail -n +1 -F "$(console_log)" >/lab/out/installer.log &
until_so 600 "the installer asks for the language" has_logged "Menu item 'localechooser' selected"
until_so 120 "a screenshot shows its window" has_light_pixels language 200000
in_browser
screenshot answered
! cmp -s /lab/out/{language,answered}.png || fail "the screenshot has not changed"
grep -a 'Set debian-installer/' "$(console_log)"
