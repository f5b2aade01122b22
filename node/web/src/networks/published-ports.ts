/** Reads a list such as `8080:80, 5353:53/udp`. A single port is published under its own number. */
export function publishedPorts(text: string): string[] {
  const ports = text
    .replace(/\s*([:/])\s*/g, '$1')
    .toLowerCase()
    .split(/[\s,;]+/)
    .filter(Boolean);
  return ports.map((port) => port.replace(/^(\d+)(\/\w+)?$/, '$1:$1$2'));
}

export function portsError(text: string): string | undefined {
  const wrong = publishedPorts(text).find((port) => !/^\d{1,5}:\d{1,5}(\/(tcp|udp))?$/.test(port));
  return wrong && 'Write each port as `8080:80` or `5353:53/udp`, with the port of the node first.';
}

export const PORTS_HELP =
  'For example, `8080:80` forwards port 8080 of the nodes to port 80 of the VM. Separate several with commas.';
