import { durationInWords } from '../text/durations';
import { gibibytes, mebibytes } from '../text/units';

const UNITS: Record<string, (amount: number) => string> = { mib: mebibytes, gib: gibibytes, s: durationInWords };

/** The audit log stores numbers with the names of their fields, as in `Resize VM web: memory_mib 2048`. */
export function actionWords({ summary, what }: { summary?: string | null; what: string }): string {
  if (!summary) return what;
  return summary.replace(
    /(?<=[:,] )([a-z_]+)_(mib|gib|s) (\d+)(?=,|$)/g,
    (_, name: string, unit: string, amount: string) => {
      const words = name === 'ttl' ? 'valid for' : name.replaceAll('_', ' ');
      return `${words} ${UNITS[unit]?.(Number(amount))}`;
    },
  );
}
