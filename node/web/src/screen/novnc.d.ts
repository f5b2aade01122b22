// The package has no types. Its docs/API.md describes the public members.
declare module '@novnc/novnc' {
  export default class RFB extends EventTarget {
    constructor(target: HTMLElement, channel: WebSocket);
    background: string;
    scaleViewport: boolean;
    /** Private. Whether keys are sent with their position. */
    _qemuExtKeyEventSupported: boolean;
    disconnect(): void;
    focus(options?: FocusOptions): void;
    sendKey(keysym: number, code: string, isDown: boolean): void;
  }
}
